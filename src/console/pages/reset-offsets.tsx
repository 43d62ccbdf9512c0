/**
 * The dialog that resets the committed offsets of a group. The dialog first shows the new offset of each partition, and
 * then sets exactly these offsets.
 */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { call } from '../api.ts';
import type { Group, OffsetReset, ResetOffsetsResponse } from '../api-types.ts';
import { Dialog, ErrorMessage, fieldsOf, InputField, SelectField } from '../components.tsx';
import { int } from '../connect.ts';
import { countOf, formatCount } from '../format.ts';
import { useAction, useConsole, type Action } from '../hooks.ts';

const targets = {
  earliest: 'The first record',
  latest: 'The end: skip all records',
  time: 'A time',
  offset: 'An offset',
  shift: 'Shift by a number of records',
  like: 'The offsets of another group',
} as const;

type TargetName = keyof typeof targets;

interface ResetDialogProps {
  readonly group: Group;
  readonly onClose: () => void;
  readonly reload: () => void;
}

export function ResetDialog({ group, onClose, reload }: ResetDialogProps): JSX.Element {
  const [preview, setPreview] = useState<ResetOffsetsResponse>();
  const { notify } = useConsole();
  const action = useAction();
  const { group: name } = group;
  const commit = (offsets: readonly object[]): void =>
    action.run(async () => {
      const force = int(preview?.membersFenced) > 0;
      await call('GroupService/ResetOffsets', { group: name, offsets: { offsets }, force });
      notify(`The offsets of ${name} were reset.`);
      reload();
      onClose();
    });
  return (
    <Dialog title={`Reset offsets of ${name}`} onClose={onClose}>
      {preview === undefined ? (
        <TargetForm
          group={group}
          action={action}
          onClose={onClose}
          onSubmit={(request) =>
            action.run(async () => {
              const options = { group: name, validateOnly: true, force: true };
              setPreview(await call<ResetOffsetsResponse>('GroupService/ResetOffsets', { ...request, ...options }));
            })
          }
        />
      ) : (
        <PreviewForm preview={preview} action={action} onBack={() => setPreview(undefined)} onSubmit={commit} />
      )}
    </Dialog>
  );
}

interface TargetFormProps {
  readonly group: Group;
  readonly action: Action;
  readonly onClose: () => void;
  readonly onSubmit: (request: object) => void;
}

function TargetForm({ group, action, onClose, onSubmit }: TargetFormProps): JSX.Element {
  const [target, setTarget] = useState<TargetName>('earliest');
  const topics = [...new Set((group.partitions ?? []).map(({ topic }) => topic))];
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        const { topic = '', to = '' } = fieldsOf(event.currentTarget);
        const selected = topic === '' ? topics : [topic];
        onSubmit({
          partitions: selected.map((each) => ({ topic: each })),
          ...targetOf(target, to),
        });
      }}
    >
      <SelectField
        label="Topic"
        name="topic"
        options={[['', 'All topics of the group'], ...topics.map((topic) => [topic, topic] as const)]}
      />
      <SelectField
        label="New offset"
        value={target}
        options={Object.entries(targets)}
        onChange={(value) => setTarget(value as TargetName)}
      />
      {target === 'time' && <InputField label="Time (local)" name="to" type="datetime-local" step={1} required />}
      {target === 'offset' && <InputField label="Offset" name="to" type="number" min={0} required />}
      {target === 'shift' && (
        <InputField
          label="Number of records"
          name="to"
          type="number"
          required
          help="A negative number moves the offsets back"
        />
      )}
      {target === 'like' && <InputField label="Group" name="to" required />}
      <ErrorMessage error={action.error} />
      <p class="buttons">
        <button type="submit" class="main" disabled={action.isRunning}>
          Show the new offsets
        </button>
        <button type="button" onClick={onClose}>
          Cancel
        </button>
      </p>
    </form>
  );
}

function targetOf(target: TargetName, to: string): object {
  const requests: Readonly<Record<TargetName, () => object>> = {
    earliest: () => ({ earliest: true }),
    latest: () => ({ latest: true }),
    time: () => ({ toTimestamp: new Date(to).toISOString() }),
    offset: () => ({ offset: to }),
    shift: () => ({ shiftBy: to }),
    like: () => ({ likeGroup: to }),
  };
  return requests[target]();
}

interface PreviewFormProps {
  readonly preview: ResetOffsetsResponse;
  readonly action: Action;
  readonly onBack: () => void;
  readonly onSubmit: (offsets: readonly object[]) => void;
}

function PreviewForm({ preview: { results = [], membersFenced = 0 }, action, onBack, onSubmit }: PreviewFormProps) {
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        const fields = fieldsOf(event.currentTarget);
        const offsets = results.map(({ topic, partition = 0 }, at) => ({
          topic,
          partition,
          offset: fields[`${at}`],
        }));
        onSubmit(offsets);
      }}
    >
      {membersFenced > 0 && (
        <p class="message warning">
          The group has {countOf(membersFenced, 'member')}. Each member loses its partitions, and starts again at the
          new offsets.
        </p>
      )}
      <div class="table-frame">
        <table aria-label="New offsets">
          <thead>
            <tr>
              <th scope="col">Topic</th>
              <th scope="col" class="number">
                Partition
              </th>
              <th scope="col" class="number">
                Committed
              </th>
              <th scope="col" class="number">
                New offset
              </th>
              <th scope="col">Effect</th>
            </tr>
          </thead>
          <tbody>
            {results.map((result, at) => (
              <ResetRow key={at} result={result} name={`${at}`} />
            ))}
          </tbody>
        </table>
      </div>
      <ErrorMessage error={action.error} />
      <p class="buttons">
        <button type="submit" class="dangerous" disabled={action.isRunning || results.length === 0}>
          Reset offsets
        </button>
        <button type="button" onClick={onBack}>
          Back
        </button>
      </p>
    </form>
  );
}

function ResetRow({ result, name }: { readonly result: OffsetReset; readonly name: string }): JSX.Element {
  const { topic, partition = 0, before, after } = result;
  const [offset, setOffset] = useState(int(after));
  const change = offset - int(before);
  return (
    <tr>
      <td>{topic}</td>
      <td class="number">{partition}</td>
      <td class="number">{before === undefined ? 'none' : formatCount(int(before))}</td>
      <td class="number">
        <input
          type="number"
          name={name}
          min={0}
          required
          aria-label={`New offset of partition ${partition} of ${topic}`}
          value={offset}
          onInput={(event) => setOffset(event.currentTarget.valueAsNumber || 0)}
        />
      </td>
      <td>
        <span class="wrapped">{before === undefined ? '–' : effectText(change)}</span>
      </td>
    </tr>
  );
}

function effectText(change: number): string {
  if (change === 0) return 'no change';
  return `${countOf(Math.abs(change), 'record is', 'records are')} ${change < 0 ? 'read again' : 'skipped'}`;
}
