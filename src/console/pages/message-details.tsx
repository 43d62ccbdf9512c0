/**
 * One message with its key, headers and value. All contents are shown as text.
 */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import type { Topic } from '../api-types.ts';
import { DialogButton, Facts, LoadedPart } from '../components.tsx';
import { copyText, download, shellCommands } from '../files.ts';
import {
  formatBytes,
  formatTime,
  formatTimeZone,
  hexDump,
  indentJson,
  shellWord,
  showHiddenCharacters,
} from '../format.ts';
import { useConsole, useLoaded } from '../hooks.ts';
import { addressOf } from '../location.ts';
import { loadComplete } from '../load-messages.ts';
import { bytesOf, sizeOf, type Message, type Payload } from '../messages.ts';
import { decodeProtobuf } from '../protobuf.ts';
import { ProduceDialog } from './produce.tsx';

/** A key or header value that is longer than this is shown only in part. */
const hexBytesMax = 1024;

interface MessageProps {
  readonly topic: Topic;
  readonly message: Message;
  readonly onProduced: () => void;
}

export function MessageDetails({ topic, message, onProduced }: MessageProps): JSX.Element {
  const { partition, offset, timestampMs, key, value, headers } = message;
  const place = addressOf(['topics', topic.name, 'messages'], {
    from: 'offset',
    partition: `${partition}`,
    offset: `${offset}`,
    open: `${partition}-${offset}`,
  });
  return (
    <>
      <Facts
        facts={{
          Position: (
            <a href={place}>
              partition {partition}, offset {offset}
            </a>
          ),
          Time: `${formatTime(timestampMs)} ${formatTimeZone(timestampMs)}`,
          Key: key === undefined ? 'no key' : <code>{plainText(key)}</code>,
          Size: formatBytes(sizeOf(message)),
        }}
      />
      {headers.length > 0 && (
        <table aria-label="Headers" class="headers">
          <thead>
            <tr>
              <th scope="col">Header</th>
              <th scope="col">Value</th>
            </tr>
          </thead>
          <tbody>
            {headers.map((header, at) => (
              <tr key={at}>
                <td>
                  <code>{showHiddenCharacters(header.name)}</code>
                </td>
                <td>{header.value === undefined ? 'no value' : <code>{plainText(header.value)}</code>}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {value === undefined ? (
        <p>The record has no value. This tombstone deletes its key in a compacted topic.</p>
      ) : (
        <Value value={value} completeBytes={message.completeBytes} />
      )}
      <MessageButtons topic={topic} message={message} onProduced={onProduced} />
    </>
  );
}

function plainText(payload: Payload): string {
  if ('text' in payload) return showHiddenCharacters(payload.text);
  return hexDump(bytesOf(payload).subarray(0, hexBytesMax));
}

/** By default, the page uses the first format in this list that fits the value. */
const formats = {
  json: { name: 'JSON', render: (value: Payload) => ('text' in value ? indentJson(value.text) : undefined) },
  protobuf: { name: 'Protobuf', render: protobufOf },
  text: { name: 'Text', render: (value: Payload) => ('text' in value ? value.text : undefined) },
  hex: { name: 'Hex', render: (value: Payload) => hexDump(bytesOf(value)) },
} as const;

type FormatName = keyof typeof formats;

/**
 * Returns the fields of a protobuf message as text, or undefined if the value is not a protobuf message. Some short
 * words are valid protobuf messages by chance. So the function decodes a text value only if the text contains control
 * characters.
 */
function protobufOf(value: Payload): string | undefined {
  // oxlint-disable-next-line no-control-regex
  const isOnlyText = 'text' in value && !/[\u0000-\u001f]/.test(value.text);
  return isOnlyText ? undefined : decodeProtobuf(bytesOf(value));
}

/**
 * Returns true if the page offers to copy the value. Only text can be copied, not protobuf messages or other binary
 * data.
 */
function isCopied(value: Payload): boolean {
  const first = (Object.keys(formats) as FormatName[]).find((name) => formats[name].render(value) !== undefined);
  return 'text' in value && first !== 'protobuf';
}

interface ValueProps {
  readonly value: Payload;
  readonly completeBytes: number | undefined;
}

function Value({ value, completeBytes }: ValueProps): JSX.Element {
  const [chosen, setChosen] = useState<FormatName>();
  const available = (Object.keys(formats) as FormatName[]).filter((name) => formats[name].render(value) !== undefined);
  const current = chosen ?? available[0] ?? 'hex';
  return (
    <>
      <div class="bar" role="group" aria-label="Format of the value">
        {available.map((name) => (
          <button key={name} type="button" aria-pressed={name === current} onClick={() => setChosen(name)}>
            {formats[name].name}
          </button>
        ))}
      </div>
      {completeBytes !== undefined && (
        <p class="message">
          The page shows only the start of this record, which has {formatBytes(completeBytes)}. To see the whole value,
          download it.
        </p>
      )}
      <pre class="value" tabIndex={0} aria-label="Value">
        {showHiddenCharacters(formats[current].render(value) ?? '')}
      </pre>
    </>
  );
}

function MessageButtons({ topic, message, onProduced }: MessageProps): JSX.Element {
  const { notify } = useConsole();
  const { partition, offset, value } = message;
  const run = (work: () => Promise<void>): void => {
    work().catch((error: unknown) => notify(error instanceof Error ? error.message : String(error), 'error'));
  };
  const copy = async (name: string, text: string): Promise<void> => {
    await copyText(text);
    notify(`The ${name} was copied.`);
  };
  const completeValue = async (): Promise<Payload> => {
    return (await loadComplete(topic.name, message)).value ?? { text: '' };
  };
  const command = `odradek consume ${shellWord(topic.name)} --partition ${partition} --from ${offset} --limit 1 -o ndjson`;
  return (
    <div class="bar">
      <DialogButton text="Edit and send again">
        {(close) => <SendAgainDialog topic={topic} message={message} onClose={close} onProduced={onProduced} />}
      </DialogButton>
      {value !== undefined && isCopied(value) && (
        <button
          type="button"
          onClick={() =>
            run(async () => {
              const complete = await completeValue();
              await copy('value', 'text' in complete ? complete.text : complete.base64);
            })
          }
        >
          Copy value
        </button>
      )}
      <button type="button" onClick={() => run(() => copy('command', shellCommands(command)))}>
        Copy command to print this record
      </button>
      {value !== undefined && (
        <button
          type="button"
          onClick={() =>
            run(async () => download(`${topic.name}-${partition}-${offset}`, bytesOf(await completeValue())))
          }
        >
          Download value
        </button>
      )}
    </div>
  );
}

function SendAgainDialog({ topic, message, ...rest }: MessageProps & { readonly onClose: () => void }): JSX.Element {
  const state = useLoaded(() => loadComplete(topic.name, message), { key: `${message.partition}-${message.offset}` });
  return (
    <LoadedPart of={state}>{(complete) => <ProduceDialog topic={topic} template={complete} {...rest} />}</LoadedPart>
  );
}
