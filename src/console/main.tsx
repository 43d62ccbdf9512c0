/**
 * Starts the console: the navigation, the health of the cluster, and the page that the URL selects.
 */
import { render, type JSX } from 'preact';
import { useCallback, useEffect, useRef, useState } from 'preact/hooks';
import { callDelayed, isPermissionDenied } from './api.ts';
import type { Health } from './api-types.ts';
import { int } from './connect.ts';
import { countOf } from './format.ts';
import { ConsoleContext, listenForInput, useAddress, useLoaded, type Loaded } from './hooks.ts';
import { addressOf, type PageAddress } from './location.ts';
import { BrokerPage } from './pages/broker.tsx';
import { BrokersPage } from './pages/brokers.tsx';
import { GroupPage } from './pages/group.tsx';
import { GroupsPage } from './pages/groups.tsx';
import { JumpDialog } from './pages/jump.tsx';
import { OperationsPage } from './pages/operations.tsx';
import { OverviewPage } from './pages/overview.tsx';
import { QuorumPage } from './pages/quorum.tsx';
import { TopicPage } from './pages/topic.tsx';
import { TopicsPage } from './pages/topics.tsx';

const pages = {
  overview: 'Overview',
  topics: 'Topics',
  groups: 'Consumer groups',
  brokers: 'Brokers',
  quorum: 'Quorum',
  operations: 'Operations',
} as const;

/**
 * Pages that show the state of the brokers keep the health request open until the metadata changes. On other pages, the
 * health request returns at once. This frees a connection, because a browser can send only a few HTTP/1.1 requests to a
 * node at the same time.
 */
const healthOptions = {
  withBrokers: { everyMs: 250, isDelayed: true },
  elsewhere: { everyMs: 5000, isDelayed: false },
};
const healthWaitMs = 15_000;
const noticeMs = 6000;
/** The node adds this `meta` element to the page if the console is read-only. */
const readOnlyReason = document.querySelector<HTMLMetaElement>('meta[name=read-only-reason]')?.content;

function App(): JSX.Element {
  const address = useAddress();
  const section = address.path[0] ?? 'overview';
  const showsBrokers = section === 'overview' || (section === 'brokers' && address.path.length === 1);
  const options = showsBrokers ? healthOptions.withBrokers : healthOptions.elsewhere;
  const revision = useRef(0);
  const loadHealth = async (signal: AbortSignal): Promise<Health> => {
    const request = options.isDelayed ? { revisionMin: `${revision.current + 1}`, maxWaitMs: healthWaitMs } : {};
    const loaded = await callDelayed<Health>('ClusterService/GetHealth', request, signal);
    revision.current = int(loaded.metadataRevision);
    return loaded;
  };
  const health = useLoaded(loadHealth, { key: 'health', reloadOn: `${options.isDelayed}`, ...options });
  const isHealthDenied = isPermissionDenied(health.error);
  const isOutdated = health.error !== undefined && !isHealthDenied;
  const [notice, setNotice] = useState({ text: '', isError: false });
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  const notify = useCallback((text: string, kind?: 'error') => {
    setNotice({ text, isError: kind === 'error' });
    clearTimeout(timer.current);
    timer.current = setTimeout(() => setNotice({ text: '', isError: false }), noticeMs);
  }, []);
  const [isJumping, setJumping] = useState(false);
  useEffect(() => listenForShortcuts(() => setJumping(true)), []);
  return (
    <ConsoleContext.Provider value={{ health, readOnlyReason, notify }}>
      <header class="top">
        <a class="skip" href="#main" onClick={skipToMain}>
          Skip to the content
        </a>
        <a class="name" href={addressOf([])}>
          Odradek
        </a>
        <nav aria-label="Pages">
          {Object.entries(pages).map(([name, text]) => (
            <a key={name} href={addressOf([name])} aria-current={name === section ? 'page' : undefined}>
              {text}
            </a>
          ))}
        </nav>
        <button
          type="button"
          aria-keyshortcuts="Control+K"
          title="Go to a topic, group or broker"
          onClick={() => setJumping(true)}
        >
          Go to… <kbd>Ctrl K</kbd>
        </button>
        {!isHealthDenied && <HealthLink health={health} />}
      </header>
      <main id="main" class={isOutdated ? 'outdated' : ''} tabIndex={-1}>
        {isOutdated && (
          <p class="message warning">The data on this page may be old, because the last request to the node failed.</p>
        )}
        {readOnlyReason !== undefined && <p class="message">Read-only: {readOnlyReason}.</p>}
        <CurrentPage address={address} />
      </main>
      {isJumping && <JumpDialog onClose={() => setJumping(false)} />}
      <p class={notice.isError ? 'toast error' : 'toast'} role="status">
        {notice.isError && <strong>Error: </strong>}
        {notice.text}
      </p>
    </ConsoleContext.Provider>
  );
}

function HealthLink({ health: { value: health, error } }: { readonly health: Loaded<Health> }): JSX.Element {
  const problems = health?.findings?.filter(({ severity }) => severity !== 'HEALTH_SEVERITY_NOTICE') ?? [];
  const isCritical = problems.some(({ severity }) => severity === 'HEALTH_SEVERITY_CRITICAL');
  const { kind, text } =
    error !== undefined
      ? { kind: 'warning', text: 'No response' }
      : health === undefined
        ? { kind: 'notice', text: 'Loading…' }
        : problems.length === 0
          ? { kind: 'good', text: 'No problems' }
          : { kind: isCritical ? 'critical' : 'warning', text: countOf(problems.length, 'problem') };
  return (
    <a class={`badge ${kind}`} href={addressOf([])} title="Show the problems of the cluster">
      {text}
    </a>
  );
}

function CurrentPage({ address: { path } }: { readonly address: PageAddress }): JSX.Element {
  const [section = 'overview', name] = path;
  if (section === 'overview') return <OverviewPage />;
  if (section === 'topics') return name === undefined ? <TopicsPage /> : <TopicPage key={name} topic={name} />;
  if (section === 'groups') return name === undefined ? <GroupsPage /> : <GroupPage key={name} group={name} />;
  if (section === 'brokers') return name === undefined ? <BrokersPage /> : <BrokerPage key={name} id={Number(name)} />;
  if (section === 'quorum') return <QuorumPage />;
  if (section === 'operations') return <OperationsPage />;
  return (
    <p class="message">
      The console has no page "{section}". <a href={addressOf([])}>Open the overview</a>
    </p>
  );
}

function skipToMain(event: Event): void {
  // The browser must not follow this link, because the console would read the part after `#` as the address of a page.
  event.preventDefault();
  document.querySelector<HTMLElement>('main')?.focus();
}

/**
 * Pressing `/` moves the focus to the filter or search of the page. Ctrl+K (Command+K on a Mac) opens the dialog "Go
 * to".
 */
function listenForShortcuts(jump: () => void): () => void {
  const onKey = (event: KeyboardEvent): void => {
    const { target, key, ctrlKey, metaKey } = event;
    if (document.querySelector('dialog') !== null) return;
    if (key.toLowerCase() === 'k' && (ctrlKey || metaKey)) {
      event.preventDefault();
      jump();
      return;
    }
    const isTyping = target instanceof HTMLElement && target.matches('input, textarea, select');
    const filter = document.querySelector<HTMLInputElement>('input[type=search]');
    if (key !== '/' || isTyping || filter === null) return;
    event.preventDefault();
    filter.focus();
  };
  addEventListener('keydown', onKey);
  return () => removeEventListener('keydown', onKey);
}

listenForInput();
const root = document.querySelector('#app');
if (root !== null) render(<App />, root);
