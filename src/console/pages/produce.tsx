/**
 * The dialog that writes a message, or sends an existing message again.
 */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { call } from '../api.ts';
import type { Topic } from '../api-types.ts';
import { Field, FormDialog, InputField, SelectField, type FieldValues } from '../components.tsx';
import { int } from '../connect.ts';
import { formatBytes } from '../format.ts';
import { bytesOf, type Message, type Payload } from '../messages.ts';

interface ProduceDialogProps {
  readonly topic: Topic;
  /** The dialog is prefilled with the contents of this message. */
  readonly template?: Message;
  readonly onClose: () => void;
  readonly onProduced: () => void;
}

/** Maximum length of a text that the user can edit. The dialog sends longer texts and binary data unchanged. */
const editableLengthMax = 100_000;

export function ProduceDialog({ topic, template, onClose, onProduced }: ProduceDialogProps): JSX.Element {
  const [isTombstone, setTombstone] = useState(template !== undefined && template.value === undefined);
  const produce = async (fields: FieldValues): Promise<string> => {
    const record = { ...keyOf(fields, template), ...valueOf(fields, template), headers: headersOf(fields, template) };
    const { partition = '' } = fields;
    const request = {
      topic: topic.name,
      records: [record],
      ...(partition === '' ? {} : { partition: Number(partition) }),
    };
    const { records = [] } = await call<PublishResponse>('RecordService/Publish', request);
    const [written] = records;
    if (written?.message !== undefined && written.message !== '') throw new Error(written.message);
    onProduced();
    return `The record was written to partition ${int(written?.partition)} at offset ${int(written?.offset)}.`;
  };
  const partitions = (topic.partitions ?? []).map(({ partition }) => `${int(partition)}`);
  return (
    <FormDialog
      title={template === undefined ? `Produce a record to ${topic.name}` : 'Send the record again'}
      submit={template === undefined ? 'Produce' : 'Send'}
      onSubmit={produce}
      onClose={onClose}
    >
      {template !== undefined && <p>The topic gets a new record. The original record does not change.</p>}
      {isEditable(template?.key) ? (
        <InputField label="Key" name="key" defaultValue={textOf(template?.key)} help="Empty: no key" />
      ) : (
        <Unchanged label="Key" payload={template?.key} />
      )}
      {!isTombstone &&
        (isEditable(template?.value) ? (
          <Field label="Value">
            {(id) => (
              <textarea id={id} name="value" rows={8} spellcheck={false} defaultValue={textOf(template?.value)} />
            )}
          </Field>
        ) : (
          <Unchanged label="Value" payload={template?.value} />
        ))}
      <label class="check">
        <input type="checkbox" name="tombstone" checked={isTombstone} onChange={() => setTombstone(!isTombstone)} />
        Tombstone: a record without a value, which deletes its key in a compacted topic
      </label>
      {haveEditableHeaders(template) ? (
        <Field label="Headers" help="One header per line, for example trace=7f3a">
          {(id, helpId) => (
            <textarea
              id={id}
              aria-describedby={helpId}
              name="headers"
              rows={2}
              spellcheck={false}
              defaultValue={template?.headers.map(({ name, value }) => `${name}=${textOf(value)}`).join('\n')}
            />
          )}
        </Field>
      ) : (
        <p class="quiet">The headers contain binary data, and are sent unchanged.</p>
      )}
      <SelectField
        label="Partition"
        name="partition"
        options={[['', 'The key selects the partition'], ...partitions.map((id) => [id, `Partition ${id}`] as const)]}
      />
    </FormDialog>
  );
}

interface PublishResponse {
  readonly records?: readonly { readonly partition?: number; readonly offset?: string; readonly message?: string }[];
}

function Unchanged({ label, payload }: { readonly label: string; readonly payload: Payload | undefined }): JSX.Element {
  return (
    <p>
      {label}: {formatBytes(payload === undefined ? 0 : bytesOf(payload).length)}, sent unchanged
    </p>
  );
}

function isEditable(payload: Payload | undefined): boolean {
  return payload === undefined || ('text' in payload && payload.text.length <= editableLengthMax);
}

function textOf(payload: Payload | undefined): string {
  return payload !== undefined && 'text' in payload ? payload.text : '';
}

function haveEditableHeaders(template: Message | undefined): boolean {
  return (template?.headers ?? []).every(
    ({ name, value }) =>
      value !== undefined && 'text' in value && !/[\r\n]/.test(name + value.text) && !name.includes('='),
  );
}

function keyOf({ key }: FieldValues, template: Message | undefined): object {
  if (key !== undefined) return key === '' ? {} : { key };
  const original = template?.key;
  if (original === undefined) return {};
  return 'text' in original ? { key: original.text } : { keyBytes: original.base64 };
}

function valueOf({ value, tombstone }: FieldValues, template: Message | undefined): object {
  if (tombstone !== undefined) return { tombstone: true };
  // The browser converts the line breaks of a form field to CR LF.
  if (value !== undefined) return { text: value.replaceAll('\r\n', '\n') };
  const original = template?.value ?? { text: '' };
  return 'text' in original ? { text: original.text } : { bytes: original.base64 };
}

function headersOf({ headers }: FieldValues, template: Message | undefined): readonly object[] {
  if (headers === undefined)
    return (template?.headers ?? []).map(({ name, value }) => ({
      name,
      ...(value === undefined ? {} : 'text' in value ? { text: value.text } : { bytes: value.base64 }),
    }));
  const lines = headers.split(/\r?\n/).filter((line) => line !== '');
  return lines.map((line) => {
    const at = line.indexOf('=');
    if (at < 1) throw new Error(`The line "${line}" is not a header. Write each header as name=value.`);
    return { name: line.slice(0, at), text: line.slice(at + 1) };
  });
}
