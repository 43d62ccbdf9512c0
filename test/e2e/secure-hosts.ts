/**
 * Runs the examples of the security guide: each `hostN$ COMMAND` and `hostN# COMMAND` line of cluster/README.md on its own
 * host. The test has no systemd, so it starts the command in the unit `odradek.service` itself. The test copies a file
 * instead of running `scp`.
 *
 * The hosts are network namespaces, which need Linux and root. The first argument is the path of the built command.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { enterOwnNetwork, NetworkHost } from '../chaos/network-hosts.ts';

const commandMsMax = 60_000;
const program = process.argv[2] ?? '';

interface GuideLine {
  readonly host: number;
  /** The commands of root run in another home folder. */
  readonly isRoot: boolean;
  readonly command: string;
}

interface Host {
  readonly network: NetworkHost;
  readonly folder: string;
  /** Variables that an `export` line has set. */
  readonly exported: Record<string, string>;
}

interface Running {
  readonly child: ChildProcess;
  output: string;
}

const hosts = new Map<number, Host>();
const children: Running[] = [];
/** Values that earlier commands have printed, by their placeholder in the guide. */
const printed = { INVITATION: '', PASSWORD: '' };

function read(file: string): string {
  return readFileSync(new URL(`../../cluster/${file}`, import.meta.url), 'utf8');
}

function guideLines(): readonly GuideLine[] {
  const [, serviceCommand = ''] = /^ExecStart=odradek (.+)$/m.exec(read('odradek.service')) ?? [];
  const lines = read('README.md').matchAll(/^host(\d)([$#]) (.+)$/gm);
  return Array.from(lines, ([, host, prompt, command = '']) => {
    const isService = command === 'systemctl enable --now odradek';
    return {
      host: Number(host),
      isRoot: prompt === '#' && !isService,
      command: isService ? `odradek ${serviceCommand}` : command,
    };
  });
}

function hostOf(number: number, root: string): Host {
  const folder = join(root, `host${number}`);
  const host = hosts.get(number) ?? { network: new NetworkHost(number), folder, exported: {} };
  mkdirSync(folder, { recursive: true });
  hosts.set(number, host);
  return host;
}

function start({ network, folder, exported }: Host, command: string): Running {
  // The guide uses the addresses 10.0.0.1 to 10.0.0.4.
  const own = command
    .replaceAll(/\b10\.0\.0\.(\d)\b/g, '10.77.$1.2')
    .replaceAll(/\b(INVITATION|PASSWORD)\b/g, (name) => printed[name as keyof typeof printed]);
  const [file = '', ...rest] = network.commandOf(['bash', '-c', own]);
  const child = spawn(file, rest, {
    cwd: folder,
    env: { ...exported, PATH: `${programFolder}:${process.env['PATH']}`, HOME: folder },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const running: Running = { child, output: '' };
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk: Buffer) => (running.output += chunk.toString()));
  children.push(running);
  return running;
}

async function untilPrinted(running: Running, pattern: RegExp): Promise<RegExpExecArray> {
  const untilMs = Date.now() + commandMsMax;
  for (;;) {
    const match = pattern.exec(running.output);
    if (match !== null) return match;
    if (running.child.exitCode !== null || Date.now() > untilMs)
      throw new Error(`the output does not contain ${String(pattern)}: ${running.output}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

/** Copies `/var/lib/odradek/FILE` to the home folder of root on another host. */
function copyFile(host: Host, command: string, root: string): void {
  const [, from = '', number] = /^scp (\S+) root@10\.0\.0\.(\d):$/.exec(command) ?? [];
  const target = homeOfRoot(hostOf(Number(number), root));
  copyFileSync(from.replace('/var/lib/odradek', host.folder), join(target.folder, basename(from)));
}

function homeOfRoot({ network, folder }: Host): Host {
  const home = { network, folder: `${folder}-root`, exported: {} };
  mkdirSync(home.folder, { recursive: true });
  return home;
}

async function run({ host: number, isRoot, command }: GuideLine, root: string): Promise<void> {
  const own = hostOf(number, root);
  if (command.startsWith('scp ')) return copyFile(own, command, root);
  const [, name, value = ''] = /^export (\w+)=(.+)$/.exec(command) ?? [];
  if (name !== undefined) return void (own.exported[name] = value.replace('PASSWORD', printed.PASSWORD));
  const host = isRoot ? homeOfRoot(own) : own;
  const running = start(host, command);
  if (command.startsWith('odradek server')) return void (await untilPrinted(running, /"the node serves"/));
  if (command.includes(' invite ')) {
    [, printed.INVITATION = ''] = await untilPrinted(running, /odradek security join (\S+)\n/);
    return;
  }
  if (running.child.exitCode === null) await once(running.child, 'close');
  process.stdout.write(`host${number}$ ${command}\n${running.output}`);
  if (running.child.exitCode !== 0) throw new Error(`the command failed with exit code ${running.child.exitCode}`);
  [, printed.PASSWORD] = /^password of \w+: (.+)$/m.exec(running.output) ?? ['', printed.PASSWORD];
  // This command succeeds when the cluster has a leader and three active brokers.
  if (command.includes('context add prod'))
    await untilSuccess(host, 'odradek topic create ready --replicas 3 --dry-run');
  // A test types the next line faster than a person. A node can need a moment to apply the new ACL.
  const [, user] = /^odradek acl allow (\w+)/.exec(command) ?? [];
  if (user === undefined) return;
  for (const other of hosts.keys())
    await untilSuccess(host, `odradek --context prod --brokers 10.0.0.${other}:7081 acl list | grep ${user}`);
}

async function untilSuccess(host: Host, command: string): Promise<void> {
  for (const untilMs = Date.now() + commandMsMax; ;) {
    const running = start(host, command);
    await once(running.child, 'close');
    if (running.child.exitCode === 0) return;
    if (Date.now() > untilMs) throw new Error(`the command ${command} does not succeed: ${running.output}`);
  }
}

async function runGuide(root: string): Promise<void> {
  const lines = guideLines();
  if (lines.length < 10) throw new Error('the guide must contain the lines of several hosts');
  for (const line of lines) await run(line, root);
  const withoutContext = start(hostOf(3, root), 'odradek topic list');
  await untilPrinted(withoutContext, /the node at 10\.77\.3\.2:7081 accepts only clients with TLS/);
}

enterOwnNetwork();
const root = mkdtempSync(join(tmpdir(), 'odradek-hosts-'));
const programFolder = join(root, 'bin');
mkdirSync(programFolder);
writeFileSync(join(programFolder, 'odradek'), `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"\n`, {
  mode: 0o755,
});
try {
  await runGuide(root);
} finally {
  for (const { child } of children) child.kill('SIGKILL');
  for (const { network } of hosts.values()) network.end();
  rmSync(root, { recursive: true, force: true });
}
process.exit(0);
