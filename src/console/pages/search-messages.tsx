/**
 * A search that runs on the node, with its progress and a button that stops it.
 */
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { stream } from '../api.ts';
import type { SearchResponse } from '../api-types.ts';
import { ErrorMessage } from '../components.tsx';
import { int } from '../connect.ts';
import { countOf, formatCount } from '../format.ts';
import { compareMessages, keepFirst, messageFrom, searchRequestOf, type Message } from '../messages.ts';
import { MessageActions, MessageTable, type ViewProps } from './message-table.tsx';

interface SearchState {
  /** The messages that the search has found, beginning with the newest. */
  readonly messages: readonly Message[];
  readonly foundCount: number;
  readonly searched: number;
  readonly total: number;
  readonly isRunning: boolean;
  readonly error?: Error;
}

const started: SearchState = { messages: [], foundCount: 0, searched: 0, total: 0, isRunning: true };
const paintMs = 250;

export function SearchedMessages({ topic, view }: ViewProps): JSX.Element {
  const [state, setState] = useState(started);
  const abort = useRef<AbortController>(undefined);
  const start = (): void => {
    abort.current?.abort();
    abort.current = new AbortController();
    void search(searchRequestOf(topic.name, view), abort.current.signal, setState);
  };
  useEffect(() => {
    start();
    return () => abort.current?.abort();
  }, []);
  const stop = (): void => {
    abort.current?.abort();
    setState({ ...state, isRunning: false });
  };
  const { messages, isRunning, error } = state;
  return (
    <>
      <MessageActions topic={topic} view={view} messages={messages} selection={matchesText(state)} onProduced={start}>
        <button type="button" onClick={isRunning ? stop : start}>
          {isRunning ? 'Stop the search' : 'Reload'}
        </button>
      </MessageActions>
      <SearchProgress state={state} />
      <ErrorMessage error={error} />
      {(messages.length > 0 || !isRunning) && (
        <MessageTable
          topic={topic}
          messages={messages}
          onProduced={start}
          whenEmpty="No record matches. Upper-case and lower-case letters are different."
        />
      )}
    </>
  );
}

function matchesText({ foundCount, messages }: SearchState): string {
  const found = countOf(foundCount, 'match', 'matches');
  return messages.length < foundCount ? `The newest ${formatCount(messages.length)} of ${found}` : found;
}

function SearchProgress({ state: { searched, total, isRunning } }: { readonly state: SearchState }): JSX.Element {
  return (
    <p class="bar">
      {isRunning && <progress aria-label="Progress of the search" value={searched} max={Math.max(1, total)} />}
      <span>
        {formatCount(searched)} of {formatCount(total)} offsets searched
      </span>
    </p>
  );
}

async function search(request: object, signal: AbortSignal, show: (state: SearchState) => void): Promise<void> {
  let state = started;
  let shownAtMs = 0;
  show(state);
  try {
    for await (const response of stream<SearchResponse>('RecordService/Search', request, signal)) {
      const found = (response.records ?? []).map(messageFrom);
      const sorted = [...found, ...state.messages].sort((left, right) => compareMessages(right, left));
      state = {
        messages: found.length === 0 ? state.messages : keepFirst(sorted),
        foundCount: state.foundCount + found.length,
        searched: int(response.searchedOffsets),
        total: int(response.totalOffsets),
        isRunning: true,
      };
      if (performance.now() - shownAtMs < paintMs) continue;
      shownAtMs = performance.now();
      show(state);
    }
    if (!signal.aborted) show({ ...state, isRunning: false });
  } catch (error) {
    const known = error instanceof Error ? error : new Error(String(error));
    if (!signal.aborted) show({ ...state, isRunning: false, error: known });
  }
}
