/**
 * `odradek context`: lists, adds, selects and deletes contexts. A context stores the connection options for a cluster
 * under a name.
 */
import {
  findContext,
  readCredentials,
  readContexts,
  readEndpoints,
  readOutputOptions,
  writeContexts,
  type ClusterContexts,
  type OutputOptions,
  type WrittenOptions,
} from '../options.ts';
import { printDetails, printListing } from '../output.ts';
import type { Terminal } from '../terminal.ts';

export function listContexts(terminal: Terminal, options: OutputOptions): Promise<void> {
  const { current, brokers } = readContexts();
  return printListing(
    { terminal, options },
    {
      rows: Object.entries(brokers).map(([name, endpoints]) => ({ name, endpoints, isCurrent: name === current })),
      columns: [
        { title: 'CURRENT', cell: ({ isCurrent }) => (isCurrent ? '*' : '') },
        { title: 'CONTEXT', cell: ({ name }) => name },
        { title: 'BROKERS', cell: ({ endpoints }) => endpoints },
      ],
      nameOf: ({ name }) => name,
      plain: ({ name, endpoints, isCurrent }) => ({ name, brokers: endpoints.split(','), isCurrent }),
      whenEmpty: 'there are no contexts; add one with: odradek context add NAME HOST:PORT',
    },
  );
}

interface NewContext {
  readonly name: string;
  readonly endpoints: string;
}

/** Adds or changes a context. If no context is selected yet, the function selects this context. */
export function addContext(
  terminal: Terminal,
  { name, endpoints }: NewContext,
  options: WrittenOptions,
): Promise<void> {
  const { current = name, brokers, certificates = {} } = readContexts();
  const { [name]: _replaced, ...others } = certificates;
  const files = readCredentials(options);
  const change = Object.hasOwn(brokers, name) ? 'was changed' : 'was added';
  return save(terminal, options, {
    contexts: {
      current,
      brokers: { ...brokers, [name]: readEndpoints(name, endpoints).join(',') },
      certificates: files === undefined ? others : { ...others, [name]: files },
    },
    name,
    change,
  });
}

export function useContext(terminal: Terminal, name: string, options: WrittenOptions): Promise<void> {
  const contexts = readContexts();
  findContext(contexts, name);
  return save(terminal, options, { contexts: { ...contexts, current: name }, name, change: 'is the current context' });
}

export function deleteContext(terminal: Terminal, name: string, options: WrittenOptions): Promise<void> {
  const contexts = readContexts();
  findContext(contexts, name);
  const { [name]: _deleted, ...brokers } = contexts.brokers;
  const { [name]: _forgotten, ...certificates } = contexts.certificates ?? {};
  const remaining = { ...(contexts.current === name ? {} : contexts), brokers, certificates };
  return save(terminal, options, { contexts: remaining, name, change: 'was deleted' });
}

interface ContextChange {
  readonly contexts: ClusterContexts;
  readonly name: string;
  readonly change: string;
}

function save(terminal: Terminal, written: WrittenOptions, { contexts, name, change }: ContextChange): Promise<void> {
  writeContexts(contexts);
  const { current, brokers } = contexts;
  const isOther = current !== name && Object.hasOwn(brokers, name);
  const next = isOther
    ? `use it with --context ${name}, or for all commands: odradek context use ${name}`
    : defaultClusterText(contexts);
  return printDetails(
    { terminal, options: readOutputOptions(written) },
    { name, plain: { name, current }, text: () => `context ${name} ${change}; ${next}\n` },
  );
}

function defaultClusterText(contexts: ClusterContexts): string {
  const { ODRADEK_BROKERS: ofEnvironment } = process.env;
  if (ofEnvironment !== undefined) return `commands connect to ${ofEnvironment}, because ODRADEK_BROKERS is set`;
  const { current, certificates } = contexts;
  if (current === undefined) return 'commands connect to the cluster on this machine';
  const user = certificates?.[current]?.login?.user;
  return `commands connect to ${findContext(contexts, current)}${user === undefined ? '' : ` as the user ${user}`}`;
}
