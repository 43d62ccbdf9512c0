/**
 * Finds the cluster on this machine, for commands without `-b` and without a context. If both `odradek dev` and
 * `make quorum` are running, the command fails, because a guess could send records to the wrong cluster.
 */
import type { Network } from '../../ports/stream.ts';
import { callUnary } from '../../ports/unary.ts';
import { getServerInfoRequestCodec, serverInfoCodec, type ServerInfo } from '../../wire/api/metadata.ts';
import { usageError } from '../errors.ts';
import { readCommonOptions, type CommonOptions } from '../options.ts';

const responseMsMax = 2_000;

/**
 * Returns the options with only the running nodes in `brokers`, so that the command does not wait for stopped nodes.
 * Throws an error if two clusters are running.
 */
export async function findLocalCluster(network: Network, options: CommonOptions): Promise<CommonOptions> {
  if (options.isClusterNamed !== false) return options;
  const deadlineMs = Math.min(options.timeoutMs, responseMsMax);
  const infos = await Promise.all(options.brokers.map((endpoint) => fetchServerInfo(network, endpoint, deadlineMs)));
  const clusters = new Map<string, string[]>();
  for (const [at, { clusterId } = {}] of infos.entries())
    if (clusterId !== undefined)
      clusters.set(clusterId, [...(clusters.get(clusterId) ?? []), options.brokers[at] ?? '']);
  if (clusters.size > 1) throw severalClusters([...clusters.values()]);
  const [brokers = options.brokers] = clusters.values();
  return { ...options, brokers };
}

/**
 * Normally returns `odradek`. Returns `odradek -b ENDPOINT` if a command without `-b` would fail or call another
 * cluster.
 */
export async function commandFor(network: Network, endpoint: string, options?: CommonOptions): Promise<string> {
  try {
    const known = options ?? readCommonOptions({ output: 'table' });
    if (known.brokers.includes(endpoint)) {
      const { brokers } = await findLocalCluster(network, known);
      if (brokers.includes(endpoint)) return 'odradek';
    }
  } catch {
    // Commands would fail without `-b`: either several clusters are running on this machine, or the contexts file is
    // invalid.
  }
  return `odradek -b ${endpoint}`;
}

/** Returns the cluster id and other facts about a node, or undefined if no node answers at this endpoint. */
export async function fetchServerInfo(
  network: Network,
  endpoint: string,
  deadlineMs: number,
): Promise<ServerInfo | undefined> {
  const channel = network.channel(endpoint);
  const response = await callUnary(channel, {
    method: 'odradek.v1.MetadataService/GetServerInfo',
    request: [getServerInfoRequestCodec.encode(undefined)],
    options: { deadlineMs, headers: {} },
  });
  channel.close();
  const info = response.ok ? serverInfoCodec.decode(response.value) : response;
  return info.ok ? info.value : undefined;
}

function severalClusters(clusters: readonly (readonly string[])[]): Error {
  const brokers = clusters.map((endpoints) => endpoints.join(','));
  return usageError(
    `${clusters.length} clusters run on this machine: ${brokers.join(' and ')}`,
    `choose one of these clusters: odradek -b ${brokers[0]} ...\nor, for all commands in this terminal: export ODRADEK_BROKERS=${brokers[0]}`,
  );
}
