/**
 * Explains why a node cannot start, and how the operator can solve the problem. Examples are a full disk or a port that
 * is in use.
 */
import { join } from 'node:path';
import { FaultError } from '../../base/assert.ts';
import { voterFolder } from '../../node/voter.ts';
import { describeDirectoryProblem, type DirectoryProblem } from '../../storage/directory.ts';
import type { CliFailure } from '../errors.ts';

interface FaultContext {
  readonly dataPath: string;
  readonly endpoints: readonly string[];
  /** The command that the user ran, such as `odradek server`. A hint can recommend other options for this command. */
  readonly command: string;
  /** Returns the options that replace `endpoint`, at which the node cannot listen. */
  readonly otherPorts: (endpoint: string | undefined) => string;
}

export function explainFault(
  fault: FaultError,
  { dataPath, endpoints, command, otherPorts }: FaultContext,
): CliFailure {
  const causes = causesOf(fault);
  const codes = causes.map(systemCode);
  const endpoint = findFact(causes, 'endpoint');
  if (codes.includes('EADDRINUSE'))
    return {
      exit: 'conflict',
      message: `another process uses ${endpoint ?? endpoints.join(' or ')}`,
      hint: `to see whether the other process is an Odradek node, run: odradek quorum status\nto use other ports: ${command} ${otherPorts(endpoint)}`,
    };
  const listenProblem = endpoint === undefined ? undefined : explainListenProblem(endpoint, codes);
  if (listenProblem !== undefined)
    return { exit: 'failed', message: listenProblem, hint: `use another address: ${command} ${otherPorts(endpoint)}` };
  const directoryProblem = causes.map(findDirectoryProblem).find((problem) => problem !== undefined);
  if (directoryProblem !== undefined)
    return { exit: 'conflict', message: describeDirectoryProblem(join(dataPath, voterFolder), directoryProblem) };
  if (codes.includes('ENOTDIR') || codes.includes('EEXIST'))
    return {
      exit: 'failed',
      message: `cannot create the data folder ${dataPath}, because a file has the same name`,
      hint: `use another folder: ${command} --data FOLDER`,
    };
  const accessCode = codes.find((code) => code === 'EACCES' || code === 'EPERM' || code === 'EROFS');
  if (accessCode !== undefined)
    return {
      exit: 'failed',
      message: `cannot write to the data folder ${dataPath} (${accessCode})`,
      hint: `give the OS user of this process write access to the folder, or use another folder: ${command} --data FOLDER`,
    };
  if (codes.includes('ENOSPC') || codes.includes('EDQUOT'))
    return {
      exit: 'failed',
      message: `the disk of the data folder ${dataPath} is full`,
      hint: 'free some space and start the node again; no acknowledged record is lost',
    };
  const message = causes.map(faultMessage).join('; because ');
  const remedy = findFact(causes, 'remedy');
  return { exit: 'failed', message, ...(remedy !== undefined && { hint: remedy }) };
}

/** Returns undefined if `codes` contains no known reason why a node cannot listen at its endpoint. */
function explainListenProblem(endpoint: string, codes: readonly (string | undefined)[]): string | undefined {
  if (codes.includes('EACCES')) return `this process has no permission to listen at ${endpoint} (EACCES)`;
  const code = codes.find((each) => each === 'EADDRNOTAVAIL' || each === 'ENOTFOUND');
  return code && `cannot listen at ${endpoint}, because this machine does not have this address (${code})`;
}

function causesOf(fault: unknown): unknown[] {
  const causes: unknown[] = [];
  for (let each = fault; each instanceof Error && causes.length < 8; each = each.cause) causes.push(each);
  return causes;
}

function systemCode(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : undefined;
}

function findDirectoryProblem(error: unknown): DirectoryProblem | undefined {
  const problem = error instanceof FaultError ? error.facts['problem'] : undefined;
  const isDirectoryProblem = typeof problem === 'object' && problem !== null && 'type' in problem;
  return isDirectoryProblem ? (problem as DirectoryProblem) : undefined;
}

function findFact(causes: readonly unknown[], name: string): string | undefined {
  const facts = causes.map((cause) => (cause instanceof FaultError ? cause.facts[name] : undefined));
  return facts.find((fact) => typeof fact === 'string');
}

function faultMessage(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const facts = error instanceof FaultError ? Object.entries(error.facts).filter(([name]) => name !== 'remedy') : [];
  const details = facts.map(([name, value]) => `${name}: ${typeof value === 'string' ? value : JSON.stringify(value)}`);
  return details.length === 0 ? error.message : `${error.message} (${details.join(', ')})`;
}
