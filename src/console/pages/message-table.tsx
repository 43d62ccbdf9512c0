/**
 * A table of messages, and the buttons above the table.
 */
import type { ComponentChildren, JSX } from 'preact';
import type { Topic } from '../api-types.ts';
import { DialogButton, Time } from '../components.tsx';
import { copyText, download, shellCommands } from '../files.ts';
import { formatBytes, formatTime, showHiddenCharacters } from '../format.ts';
import { setQuery, useAddress, useConsole } from '../hooks.ts';
import { loadComplete } from '../load-messages.ts';
import { bytesOf, commandOf, sizeOf, toJsonLines, type Message, type MessageView, type Payload } from '../messages.ts';
import { Table, useMedia, type Column } from '../table.tsx';
import { MessageDetails } from './message-details.tsx';
import { ProduceDialog } from './produce.tsx';

const previewLength = 200;
const downloadBytesMax = 200_000_000;

export interface ViewProps {
  readonly topic: Topic;
  readonly view: MessageView;
}

interface MessageActionsProps extends ViewProps {
  readonly messages: readonly Message[];
  /** Says which messages the table shows, for example `The newest 50 messages`. */
  readonly selection: string;
  readonly onProduced: () => void;
  readonly children: ComponentChildren;
}

export function MessageActions(props: MessageActionsProps): JSX.Element {
  const { topic, view, messages, selection, onProduced, children } = props;
  const { notify } = useConsole();
  const copyCommand = (): void => {
    const command = shellCommands(commandOf(topic.name, view));
    copyText(command).then(
      () => notify(`Copied: ${command}`),
      () => notify(`Run this command: ${command}`),
    );
  };
  const downloadAll = async (): Promise<void> => {
    const bytes = messages.reduce((sum, message) => sum + sizeOf(message), 0);
    if (bytes > downloadBytesMax)
      return notify(
        `The records are too large to download here (${formatBytes(bytes)}). Run this command instead: ${shellCommands(commandOf(topic.name, view))}`,
        'error',
      );
    const complete: Message[] = [];
    for (const message of messages) complete.push(await loadComplete(topic.name, message));
    download(`${topic.name}.ndjson`, toJsonLines(complete));
  };
  return (
    <div class="bar">
      {children}
      <DialogButton text="Produce a record">
        {(close) => <ProduceDialog topic={topic} onClose={close} onProduced={onProduced} />}
      </DialogButton>
      <button type="button" title="Copies the odradek command that prints these records" onClick={copyCommand}>
        Copy command to print these records
      </button>
      <button
        type="button"
        disabled={messages.length === 0}
        onClick={() =>
          void downloadAll().catch((error: unknown) =>
            notify(error instanceof Error ? error.message : String(error), 'error'),
          )
        }
      >
        Download records
      </button>
      <span class="quiet" role="status">
        {selection}
      </span>
    </div>
  );
}

interface MessageTableProps {
  readonly topic: Topic;
  readonly messages: readonly Message[];
  readonly whenEmpty: string;
  readonly onProduced: () => void;
}

export function MessageTable({ topic, messages, whenEmpty, onProduced }: MessageTableProps): JSX.Element {
  const { open } = useAddress().query;
  const isWide = useMedia('(min-width: 42rem)');
  const keyWidth = useMedia('(min-width: 70rem)') ? 19 : 7;
  return (
    <Table
      label="Records"
      columns={isWide ? wideColumns(open, keyWidth) : narrowColumns(open)}
      rows={messages}
      keyOf={idOf}
      whenEmpty={whenEmpty}
      detailsOf={(message, columnCount) =>
        open === idOf(message) && (
          <tr class="details">
            <td colSpan={columnCount}>
              <MessageDetails topic={topic} message={message} onProduced={onProduced} />
            </td>
          </tr>
        )
      }
    />
  );
}

function idOf({ partition, offset }: Message): string {
  return `${partition}-${offset}`;
}

/** `open` is the id of the message whose details are open. */
function wideColumns(open: string | undefined, keyWidth: number): readonly Column<Message>[] {
  return [
    {
      title: 'Offset',
      width: 6,
      cell: (message) => <OffsetButton message={message} isOpen={open === idOf(message)} />,
    },
    { title: 'Partition', width: 5, isNumber: true, cell: ({ partition }) => partition },
    { title: 'Time', width: 12.5, cell: ({ timestampMs }) => <Time timeMs={timestampMs} /> },
    { title: 'Key', width: keyWidth, cell: keyPreview },
    { title: 'Value', cell: valuePreview },
  ];
}

/** Each row has two lines, so that a narrow window has room for all fields. */
function narrowColumns(open: string | undefined): readonly Column<Message>[] {
  return [
    {
      title: 'Offset, partition and time',
      width: 10.5,
      cell: (message) => (
        <>
          <OffsetButton message={message} isOpen={open === idOf(message)} />
          <span class="quiet">
            {` · partition ${message.partition}`}
            <br />
            <Time timeMs={message.timestampMs}>{formatTime(message.timestampMs).slice(0, 19)}</Time>
          </span>
        </>
      ),
    },
    {
      title: 'Key and value',
      cell: (message) => (
        <>
          {keyPreview(message)}
          <br />
          {valuePreview(message)}
        </>
      ),
    },
  ];
}

/** Opens and closes the details of the message. */
function OffsetButton({ message, isOpen }: { readonly message: Message; readonly isOpen: boolean }): JSX.Element {
  return (
    <button
      type="button"
      class="link"
      aria-expanded={isOpen}
      aria-label={`Record ${message.offset} of partition ${message.partition}`}
      onClick={() => setQuery({ open: isOpen ? undefined : idOf(message) })}
    >
      <span aria-hidden="true">{isOpen ? '▾' : '▸'}</span> {message.offset}
    </button>
  );
}

function keyPreview({ key }: Message): JSX.Element {
  return <Preview payload={key} absent="no key" />;
}

function valuePreview({ value, completeBytes }: Message): JSX.Element {
  return <Preview payload={value} absent="tombstone" completeBytes={completeBytes} />;
}

interface PreviewProps {
  readonly payload: Payload | undefined;
  readonly absent: string;
  /** Size of the message if the page has only the start of the payload. */
  readonly completeBytes?: number | undefined;
}

/** One line of text. The style sheet shortens the text to the width of the column. */
function Preview({ payload, absent, completeBytes }: PreviewProps): JSX.Element {
  if (payload === undefined) return <span class="quiet">{absent}</span>;
  if ('base64' in payload)
    return <span class="quiet">{formatBytes(completeBytes ?? bytesOf(payload).length)} of binary data</span>;
  return <code>{showHiddenCharacters(payload.text.slice(0, previewLength))}</code>;
}
