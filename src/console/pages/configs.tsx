/**
 * The configs of the cluster, a broker or a topic.
 */
import type { JSX } from 'preact';
import { call, local } from '../api.ts';
import type { ConfigEntry } from '../api-types.ts';
import { Badge, DialogButton, FormDialog, InputField, LoadedPart } from '../components.tsx';
import { countOf, formatConfig } from '../format.ts';
import { useAddress, useLoaded } from '../hooks.ts';
import { Table, type Column } from '../table.tsx';
import { ListFilter } from './topics.tsx';

export interface ConfigResource {
  readonly scope: 'CONFIG_SCOPE_CLUSTER' | 'CONFIG_SCOPE_BROKER' | 'CONFIG_SCOPE_TOPIC';
  /** Name of the topic, or id of the broker. */
  readonly name?: string;
}

const sourceNames: Readonly<Record<string, string>> = {
  CONFIG_SOURCE_DEFAULT: 'default',
  CONFIG_SOURCE_CLUSTER: 'cluster',
  CONFIG_SOURCE_BROKER: 'broker',
  CONFIG_SOURCE_TOPIC: 'topic',
};

export function ConfigTable({ resource }: { readonly resource: ConfigResource }): JSX.Element {
  const load = (signal: AbortSignal): Promise<{ configs?: readonly ConfigEntry[] }> =>
    call('ClusterService/GetConfigs', { resource, ...local }, signal);
  const state = useLoaded(load, { key: JSON.stringify(resource) });
  const { q = '' } = useAddress().query;
  const ownSource = resource.scope.replace('SCOPE', 'SOURCE');
  const columns: readonly Column<ConfigEntry>[] = [
    {
      title: 'Config',
      width: 21,
      cell: ({ name }) => <code>{name}</code>,
      sortBy: ({ name }) => name,
    },
    { title: 'Value', width: 14, cell: ({ name, value = '' }) => <ConfigValue name={name} value={value} /> },
    {
      title: 'Source',
      width: 6,
      cell: ({ source = '' }) =>
        source === ownSource ? <Badge kind="notice">{sourceNames[source]}</Badge> : sourceNames[source],
      sortBy: ({ source = '' }) => sourceNames[source] ?? '',
    },
    { title: 'Description', isOptional: true, cell: ({ doc = '' }) => <span class="wrapped">{doc}</span> },
    {
      title: 'Operations',
      width: 10,
      cell: (config) => (
        <ConfigActions config={config} resource={resource} isOwn={config.source === ownSource} reload={state.reload} />
      ),
    },
  ];
  return (
    <LoadedPart of={state}>
      {({ configs = [] }) => {
        const shown = configs.filter(({ name }) => name.includes(q.toLowerCase()));
        return (
          <>
            <ListFilter label="Filter by name" count={countOf(shown.length, 'config')} />
            <Table
              label="Configs"
              columns={columns}
              rows={shown}
              keyOf={({ name }) => name}
              whenEmpty={`No config name contains "${q}". Change the filter.`}
            />
          </>
        );
      }}
    </LoadedPart>
  );
}

function ConfigValue({ name, value }: { readonly name: string; readonly value: string }): JSX.Element {
  const withUnit = formatConfig(name, value);
  return (
    <>
      <code>{value}</code> {withUnit !== undefined && <span class="quiet">({withUnit})</span>}
    </>
  );
}

function unitHelp(name: string): string | undefined {
  if (name.endsWith('.ms')) return 'In milliseconds: 3600000 is 1 hour';
  return name.endsWith('.bytes') ? 'In bytes: 1048576 is 1 MiB' : undefined;
}

interface ConfigActionsProps {
  readonly config: ConfigEntry;
  readonly resource: ConfigResource;
  /** True if the value is set for this resource, and not inherited. */
  readonly isOwn: boolean;
  readonly reload: () => void;
}

function ConfigActions({ config, resource, isOwn, reload }: ConfigActionsProps): JSX.Element {
  const { name, value = '', doc = '', dynamic = false } = config;
  const help = unitHelp(name);
  const update = async (change: object): Promise<void> => {
    await call('ClusterService/UpdateConfigs', { resource, ...change });
    reload();
  };
  return (
    <div class="actions">
      <DialogButton text="Edit" label={`Edit ${name}`}>
        {(close) => (
          <FormDialog
            title={`Set ${name}`}
            submit="Set config"
            onClose={close}
            onSubmit={async (fields) => {
              await update({ setConfigs: { [name]: fields['value'] } });
              return `${name} was set.${dynamic ? '' : ' The change takes effect after a restart.'}`;
            }}
          >
            <p>{doc}</p>
            <InputField label="Value" name="value" defaultValue={value} {...(help === undefined ? {} : { help })} />
          </FormDialog>
        )}
      </DialogButton>
      {isOwn && (
        <DialogButton text="Reset" label={`Reset ${name}`}>
          {(close) => (
            <FormDialog
              title={`Reset ${name}`}
              submit="Reset config"
              onClose={close}
              onSubmit={async () => {
                await update({ resetConfigs: [name] });
                return `${name} has its inherited value again.`;
              }}
            >
              <p>The config gets its inherited value again.</p>
            </FormDialog>
          )}
        </DialogButton>
      )}
    </div>
  );
}
