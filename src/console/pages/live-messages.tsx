/**
 * New messages of a topic as soon as they are written.
 */
import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { stream } from '../api.ts';
import type { ReadResponse } from '../api-types.ts';
import { ErrorMessage } from '../components.tsx';
import { countOf } from '../format.ts';
import { keepFirst, messageFrom, readRequestOf, type Message, type MessageView } from '../messages.ts';
import { MessageActions, MessageTable, type ViewProps } from './message-table.tsx';

const paintMs = 250;

/** When the user produces a message, the stream delivers it. So the page does not need to reload. */
const ignore = (): void => undefined;

/**
 * Shows new messages as they arrive. A hidden tab closes its stream, and loads the missing messages when it becomes
 * visible again.
 */
export function LiveMessages({ topic, view }: ViewProps): JSX.Element {
  const { messages, error } = useLiveMessages(topic.name, view);
  const [paused, setPaused] = useState<readonly Message[]>();
  const shown = paused ?? messages;
  const newCount = paused === undefined ? 0 : countNew(messages, paused);
  return (
    <>
      <MessageActions
        topic={topic}
        view={view}
        messages={shown}
        selection={countOf(shown.length, 'new record')}
        onProduced={ignore}
      >
        <button type="button" onClick={() => setPaused(paused === undefined ? messages : undefined)}>
          {paused === undefined ? 'Pause' : `Continue (${countOf(newCount, 'new record')})`}
        </button>
      </MessageActions>
      <ErrorMessage error={error} />
      <MessageTable
        topic={topic}
        messages={shown}
        onProduced={ignore}
        whenEmpty="The page shows new records as soon as they are written."
      />
    </>
  );
}

function countNew(messages: readonly Message[], paused: readonly Message[]): number {
  const [newest] = paused;
  const at = newest === undefined ? -1 : messages.indexOf(newest);
  return at < 0 ? messages.length : at;
}

interface LiveState {
  readonly messages: readonly Message[];
  readonly error?: Error;
}

function useLiveMessages(topic: string, view: MessageView): LiveState {
  const [state, setState] = useState<LiveState>({ messages: [] });
  useEffect(() => {
    let messages: readonly Message[] = [];
    let arrived: readonly Message[] = [];
    let abort = new AbortController();
    const follow = async (signal: AbortSignal): Promise<void> => {
      const request = { topic, ...readRequestOf(view), ...continueAfter(messages[0]) };
      const shown = new Set(messages.map(idOf));
      for await (const { records = [] } of stream<ReadResponse>('RecordService/Read', request, signal)) {
        const added = records.map(messageFrom).filter((message) => !shown.has(idOf(message)));
        arrived = keepFirst([...added.toReversed(), ...arrived]);
      }
    };
    const restart = (): void => {
      abort.abort();
      abort = new AbortController();
      const { signal } = abort;
      if (document.hidden) return;
      follow(signal).catch((error: unknown) => {
        if (!signal.aborted) setState({ messages, error: error instanceof Error ? error : new Error(String(error)) });
      });
    };
    // Many messages can arrive in a short time, so the page collects them and updates the table only every `paintMs`.
    const timer = setInterval(() => {
      if (arrived.length === 0) return;
      messages = keepFirst([...arrived, ...messages]);
      arrived = [];
      setState({ messages });
    }, paintMs);
    restart();
    document.addEventListener('visibilitychange', restart);
    return () => {
      abort.abort();
      clearInterval(timer);
      document.removeEventListener('visibilitychange', restart);
    };
  }, []);
  return state;
}

function idOf({ partition, offset }: Message): string {
  return `${partition}-${offset}`;
}

/** When a hidden tab becomes visible again, the new stream begins at the time of the newest message on the page. */
function continueAfter(newest: Message | undefined): object {
  return newest === undefined ? {} : { fromLast: undefined, fromTime: new Date(newest.timestampMs).toISOString() };
}
