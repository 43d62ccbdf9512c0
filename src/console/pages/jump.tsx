/**
 * A dialog that finds a topic, consumer group or broker by name or id, and opens its page.
 */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { call, local } from '../api.ts';
import type { BrokerPage } from '../api-types.ts';
import { Dialog, LoadedPart } from '../components.tsx';
import { int } from '../connect.ts';
import { countOf } from '../format.ts';
import { useLoaded } from '../hooks.ts';
import { addressOf } from '../location.ts';
import { loadGroups } from './groups.tsx';
import { loadTopics } from './topics.tsx';

interface Target {
  readonly kind: string;
  readonly name: string;
  readonly href: string;
}

const shownMax = 12;

async function loadTargets(signal: AbortSignal): Promise<readonly Target[]> {
  const [topics, groups, { brokers = [] }] = await Promise.all([
    loadTopics(signal),
    loadGroups(signal, {}),
    call<BrokerPage>('ClusterService/ListBrokers', { ...local, pageSize: 1000 }, signal),
  ]);
  return [
    ...topics.map(({ name }) => ({ kind: 'Topic', name, href: addressOf(['topics', name]) })),
    ...groups.map(({ group: name }) => ({ kind: 'Consumer group', name, href: addressOf(['groups', name]) })),
    ...brokers.map(({ brokerId }) => {
      const name = `${int(brokerId)}`;
      return { kind: 'Broker', name, href: addressOf(['brokers', name]) };
    }),
  ];
}

/**
 * Returns the targets that match the text. Exact matches come first, followed by names that begin with the text. The
 * text can also begin with the kind of the target, such as `broker 1`.
 */
function findTargets(targets: readonly Target[], text: string): readonly Target[] {
  const wanted = text.trim().toLowerCase();
  const rankOf = (target: Target): number => {
    const name = target.name.toLowerCase();
    const title = `${target.kind} ${name}`.toLowerCase();
    const conditions = [name === wanted, name.startsWith(wanted), name.includes(wanted), title.startsWith(wanted)];
    return conditions.indexOf(true);
  };
  const ranked = targets.map((target) => ({ target, rank: rankOf(target) })).filter(({ rank }) => rank >= 0);
  return ranked.sort((left, right) => left.rank - right.rank).map(({ target }) => target);
}

export function JumpDialog({ onClose }: { readonly onClose: () => void }): JSX.Element {
  const [text, setText] = useState('');
  const state = useLoaded(loadTargets, { key: 'targets' });
  return (
    <Dialog title="Go to a topic, consumer group or broker" onClose={onClose}>
      <form
        class="jump"
        onSubmit={(event) => {
          event.preventDefault();
          event.currentTarget.querySelector('a')?.click();
        }}
        onKeyDown={moveFocusWithArrows}
      >
        {/* In a search field, the first press of Escape would only delete the text. */}
        <input
          type="text"
          aria-label="Name or id"
          placeholder="Name or id"
          value={text}
          onInput={(event) => setText(event.currentTarget.value)}
        />
        <LoadedPart of={state}>
          {(targets) => {
            const found = findTargets(targets, text);
            return (
              <>
                <ul>
                  {found.slice(0, shownMax).map(({ kind, name, href }) => (
                    <li key={href}>
                      <a href={href} onClick={onClose}>
                        <span class="quiet">{kind}</span> {name}
                      </a>
                    </li>
                  ))}
                </ul>
                <p class="quiet" role="status">
                  {found.length > shownMax
                    ? `${countOf(found.length, 'match', 'matches')}, the first ${shownMax} shown`
                    : countOf(found.length, 'match', 'matches')}
                </p>
              </>
            );
          }}
        </LoadedPart>
      </form>
    </Dialog>
  );
}

function moveFocusWithArrows(event: KeyboardEvent): void {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step === undefined || !(event.currentTarget instanceof HTMLElement)) return;
  const places = [...event.currentTarget.querySelectorAll<HTMLElement>('input, a')];
  const next = places.findIndex((place) => place === document.activeElement) + step;
  event.preventDefault();
  places[Math.max(0, Math.min(places.length - 1, next))]?.focus();
}
