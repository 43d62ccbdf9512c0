/**
 * `make python`: a Python client, generated from `proto/`, writes and reads records with `RecordService` and `LogService`.
 *
 * Without Python, the program skips the test and prints a message. The Python packages are installed in `build/python`.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { LocalQuorum } from '../chaos/local-quorum.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));
const folder = join(root, 'build/python');
const generated = join(folder, 'generated');
const python = join(folder, 'bin/python');
/** The code generator also installs the libraries for the generated code. */
const packages = ['grpcio-tools==1.86.0'];
const services = [
  'error',
  'consistency',
  'config',
  'log_service',
  'metadata_service',
  'record_service',
  'topic_service',
];

function run(command: string, args: readonly string[]): void {
  const { status } = spawnSync(command, args, {
    cwd: root,
    stdio: 'inherit',
    env: { ...process.env, PYTHONPATH: generated },
  });
  if (status !== 0) throw new Error(`${command} ${args.slice(0, 3).join(' ')} exited with ${status}`);
}

function succeeds(command: string, ...args: readonly string[]): boolean {
  return spawnSync(command, args, { stdio: 'ignore' }).status === 0;
}

if (!succeeds('python3', '-c', 'import sys, venv; sys.exit(sys.version_info < (3, 9))')) {
  console.log('skipped: python3 is not Python 3.9 or later with the venv module');
  process.exit(0);
}
if (!succeeds(python, '-c', 'import grpc_tools')) {
  run('python3', ['-m', 'venv', folder]);
  run(python, ['-m', 'pip', 'install', '--quiet', '--disable-pip-version-check', ...packages]);
}
mkdirSync(generated, { recursive: true });
const files = services.map((name) => `proto/odradek/v1/${name}.proto`);
const into = [`--python_out=${generated}`, `--grpc_python_out=${generated}`];
run(python, ['-m', 'grpc_tools.protoc', '-Iproto', ...into, ...files]);
const quorum = await LocalQuorum.start(1, { roles: 'quorum,broker' });
try {
  const [node] = quorum.members;
  run(python, ['test/python/client.py', node?.process.addresses.api ?? '']);
} finally {
  await quorum.end({ keepData: false });
}
