/**
 * `odradek check`: prints one line for a monitoring system. The exit codes are the same as in Nagios: 0 ok, 1 warning,
 * 2 critical, 3 unknown.
 */
import type { HealthSeverityName } from '../../wire/api/cluster.ts';
import { callCluster, listAll, type CommandContext } from '../cluster-client.ts';
import { CliError, ReportedExit } from '../errors.ts';
import { counted, printDetails } from '../output.ts';
import { fetchServerInfo } from '../server/local-cluster.ts';

interface CheckResult {
  readonly state: keyof typeof exitCodeOf;
  readonly summary: string;
}

const exitCodeOf = { ok: 0, warning: 1, critical: 2, unknown: 3 } as const;
const checks = { connect: checkConnect, health: checkHealth, quorum: checkQuorum } as const;

export type CheckName = keyof typeof checks;

export async function runCheck(context: CommandContext, name: CheckName): Promise<void> {
  const { state, summary } = await checks[name](context).catch((error: unknown): CheckResult => {
    if (error instanceof CliError) return { state: 'unknown', summary: error.message };
    throw error;
  });
  const line = `${state.toUpperCase()}: ${summary}\n`;
  await printDetails(context, { name: state, plain: { check: name, state, says: summary }, text: () => line });
  if (state !== 'ok') throw new ReportedExit(exitCodeOf[state]);
}

const stateOf: Readonly<Record<HealthSeverityName, CheckResult['state']>> = {
  critical: 'critical',
  warning: 'warning',
  notice: 'ok',
};

async function checkHealth(context: CommandContext): Promise<CheckResult> {
  const findings = await callCluster(context, ({ cluster }) => cluster.health());
  const [mostSevere] = findings;
  if (mostSevere === undefined) return { state: 'ok', summary: 'the cluster reports no problems' };
  return { state: stateOf[mostSevere.severity], summary: findings.map(({ summary }) => summary).join('; ') };
}

async function checkQuorum(context: CommandContext): Promise<CheckResult> {
  const { leaderId, term, voters } = await callCluster(context, ({ cluster }) => cluster.quorum());
  if (leaderId === undefined) return { state: 'critical', summary: `the quorum has no leader in term ${term}` };
  return {
    state: 'ok',
    summary: `voter ${leaderId} leads the quorum of ${counted(voters.length, 'voter')} in term ${term}`,
  };
}

/** Connects to each broker at the endpoint that the cluster advertises to clients. */
async function checkConnect(context: CommandContext): Promise<CheckResult> {
  // This call also returns fenced brokers, which are missing from the metadata that clients use.
  const brokers = await listAll(context, ({ cluster }) => cluster.brokers({ consistency: 'local' }));
  if (brokers.length === 0) return { state: 'critical', summary: 'no broker is registered' };
  const { network, options } = context;
  const replies = await Promise.all(
    brokers.map(({ endpoints }) => fetchServerInfo(network, endpoints.api, options.timeoutMs)),
  );
  const unreachable = brokers.filter((_, at) => replies[at] === undefined);
  if (unreachable.length === 0)
    return { state: 'ok', summary: `all ${brokers.length} brokers answer at their advertised endpoints` };
  const summary = unreachable
    .map(({ brokerId, endpoints }) => `broker ${brokerId} does not answer at ${endpoints.api}`)
    .join('; ');
  return { state: unreachable.length === brokers.length ? 'critical' : 'warning', summary };
}
