/**
 * Shows the messages of a topic: the newest messages, messages from a given position, a live stream, or search results.
 */
import type { JSX } from 'preact';
import type { Topic } from '../api-types.ts';
import { ErrorMessage, InputField, SelectField } from '../components.tsx';
import { int } from '../connect.ts';
import { countOf, formatTime } from '../format.ts';
import { setQuery, useAddress, useLoaded } from '../hooks.ts';
import { loadMessages, type LoadedMessages } from '../load-messages.ts';
import { countDefault, filterNames, viewFrom, viewNames, type MessageView } from '../messages.ts';
import { LiveMessages } from './live-messages.tsx';
import { MessageActions, MessageTable, type ViewProps } from './message-table.tsx';
import { SearchedMessages } from './search-messages.tsx';

/** The default start time is one hour ago. */
const firstTimeMs = 3_600_000;

export function MessagesTab({ topic }: { readonly topic: Topic }): JSX.Element {
  const { query } = useAddress();
  const view = viewFrom(query);
  return (
    <>
      <ViewForm topic={topic} view={view} />
      <CurrentMessages topic={topic} view={view} />
    </>
  );
}

function CurrentMessages({ topic, view }: ViewProps): JSX.Element {
  // When the user changes the view, `key` changes too, which starts a new search or stream.
  const key = JSON.stringify(view);
  if (view.filter !== undefined) return <SearchedMessages key={key} topic={topic} view={view} />;
  if (view.from === 'live') return <LiveMessages key={key} topic={topic} view={view} />;
  return <StoredMessages topic={topic} view={view} />;
}

function ViewForm({ topic, view }: { readonly topic: Topic; readonly view: MessageView }): JSX.Element {
  const partitions = (topic.partitions ?? []).map(({ partition }) => `${int(partition)}`);
  const all = view.from === 'offset' ? [] : [['', 'All partitions'] as const];
  return (
    <form class="bar" onSubmit={(event) => event.preventDefault()}>
      <SelectField
        label="Show"
        value={view.from}
        options={Object.entries(viewNames)}
        onChange={(from) => {
          const time =
            from === 'time'
              ? formatTime(Date.now() - firstTimeMs)
                  .slice(0, 16)
                  .replace(' ', 'T')
              : undefined;
          setQuery({ from: from === 'newest' ? undefined : from, time, count: undefined, open: undefined });
        }}
      />
      <SelectField
        label="Partition"
        value={view.partition === undefined ? '' : `${view.partition}`}
        options={[...all, ...partitions.map((id) => [id, `Partition ${id}`] as const)]}
        onChange={(partition) => setQuery({ partition, open: undefined })}
      />
      {view.from === 'offset' && (
        <InputField
          label="First offset"
          type="number"
          min={0}
          value={view.offset}
          onChange={(offset) => setQuery({ offset, open: undefined })}
        />
      )}
      {view.from === 'time' && (
        <InputField
          label="First time (local)"
          type="datetime-local"
          step={1}
          value={view.time}
          onChange={(time) => setQuery({ time, open: undefined })}
        />
      )}
      <InputField
        label={view.filterBy === 'header' ? 'Search for name or name=value' : 'Search for'}
        type="search"
        value={view.filter ?? ''}
        onChange={(filter) => setQuery({ filter, open: undefined })}
      />
      <SelectField
        label="Search in"
        value={view.filterBy}
        options={Object.entries(filterNames)}
        onChange={(by) => setQuery({ by, open: undefined })}
      />
      <button type="button" onClick={focusEmptySearch}>
        Search
      </button>
    </form>
  );
}

/**
 * Focuses the search field if it is empty. The Search button does nothing else, because a search already starts when
 * the field loses the focus.
 */
function focusEmptySearch({ currentTarget }: { readonly currentTarget: HTMLButtonElement }): void {
  const field = currentTarget.form?.querySelector<HTMLInputElement>('input[type=search]');
  if (field?.value === '') field.focus();
}

function StoredMessages({ topic, view }: ViewProps): JSX.Element {
  const source = { topic: topic.name, partitionCount: topic.partitions?.length ?? 0 };
  const load = (signal: AbortSignal): Promise<LoadedMessages> => loadMessages(source, view, signal);
  const { error, reload, ...loaded } = useLoaded(load, { key: topic.name, reloadOn: JSON.stringify(view) });
  // After an error, the page hides the loaded messages, because they can belong to an earlier view.
  const value = error === undefined ? loaded.value : undefined;
  return (
    <>
      <MessageActions
        topic={topic}
        view={view}
        messages={value?.messages ?? []}
        selection={selectionText(view, value)}
        onProduced={reload}
      >
        <button type="button" onClick={reload}>
          Reload
        </button>
      </MessageActions>
      <ErrorMessage error={error} />
      {value === undefined && error === undefined && <p class="quiet">Loading…</p>}
      {value?.warnings.map((warning) => (
        <p key={warning} class="message warning">
          {warning}
        </p>
      ))}
      {value !== undefined && (
        <MessageTable topic={topic} messages={value.messages} whenEmpty={emptyText(view)} onProduced={reload} />
      )}
      {value?.hasMore === true && (
        <p>
          <button type="button" onClick={() => setQuery({ count: `${view.count + countDefault}` })}>
            {view.from === 'newest' ? 'Show older records' : 'Show later records'}
          </button>
        </p>
      )}
    </>
  );
}

function selectionText({ from }: MessageView, loaded: LoadedMessages | undefined): string {
  if (loaded === undefined) return '';
  const count = countOf(loaded.messages.length, 'record');
  if (!loaded.hasMore) return count;
  return from === 'newest' ? `The newest ${count}` : `The first ${count}`;
}

function emptyText({ from, partition }: MessageView): string {
  if (from === 'offset') return 'The partition has no records at or after this offset. Select a smaller offset.';
  if (from === 'time') return 'There are no records at or after this time. Select an earlier time.';
  return partition === undefined
    ? 'The topic has no records. Produce a record, or start a producer.'
    : 'The partition has no records. Select another partition, or produce a record.';
}
