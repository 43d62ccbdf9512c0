/**
 * Runs a cluster of processes on this machine. The Makefile calls this script.
 *
 *   node cluster/local.mjs quorum [VOTERS]   start nodes that are voters and brokers, and wait for a leader
 *   node cluster/local.mjs up [BROKERS]      start three voters and separate brokers
 *   node cluster/local.mjs status            print the processes, the leaders, the in-sync replicas and the problems
 *   node cluster/local.mjs demo-failover     kill leaders during writes, and verify that no record is lost
 *   node cluster/local.mjs logs              print the last log lines of each node (as JSON if the output is a pipe)
 *   node cluster/local.mjs down              stop all nodes; the data stays
 *
 * The folder ./data contains the data of each node (voter-1/), its process id (voter-1.pid) and its log (voter-1.log).
 * Node n listens on port 7080 + n for clients, 7180 + n for other nodes, and 9080 + n for Kafka clients.
 *
 * Environment variables for tests: ODRADEK_LOCAL_DATA is the data folder, ODRADEK_LOCAL_PORT the port of the first
 * node, ODRADEK_LOCAL_PROGRAM the path of the `odradek` program, and ODRADEK_LOCAL_CLIENT the path of the client
 * library.
 */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { dirname, join, relative } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { untilReady } from './until-ready.mjs';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const program = process.env.ODRADEK_LOCAL_PROGRAM ?? join(root, 'dist/bin/main.js');
const clientLibrary = process.env.ODRADEK_LOCAL_CLIENT ?? join(root, 'dist/index.js');
const dataFolder = process.env.ODRADEK_LOCAL_DATA ?? join(root, 'data');
const firstPort = Number(process.env.ODRADEK_LOCAL_PORT ?? 7081);
/**
 * Difference between the Kafka port and the API port of a node. In tests, the difference is smaller, because a test
 * reserves only a few ports.
 */
const kafkaPortOffset = process.env.ODRADEK_LOCAL_PORT === undefined ? 2000 : 300;
/** With three voters, the quorum continues to work after the loss of one voter. */
const votersDefault = 3;
const brokersDefault = 3;
const nodesMax = 9;
/** The id of the first broker that is not a voter. This broker listens on port 7091. */
const firstBroker = 11;
/** Maximum number of lines that `status` prints about partitions. */
const linesShownMax = 30;
const stopMsMax = 15_000;
const pageMsMax = 5_000;
/** How long `status` waits for a running node before it reports that the node does not answer. */
const answerMsMax = 2_000;

const node = (kind, id) => ({
  kind,
  id,
  name: `${kind} ${id}`,
  api: `127.0.0.1:${firstPort + id - 1}`,
  peer: `127.0.0.1:${firstPort + 100 + id - 1}`,
  kafka: `127.0.0.1:${firstPort + kafkaPortOffset + id - 1}`,
  folder: join(dataFolder, `${kind}-${id}`),
  pidFile: join(dataFolder, `${kind}-${id}.pid`),
  logFile: join(dataFolder, `${kind}-${id}.log`),
});

// The script must start all nodes even if its output pipe is closed, as in `make quorum | head -1`.
process.stdout.on('error', ({ code, message }) => {
  if (code !== 'EPIPE') fail(`cannot write the output: ${message}`);
});

const commands = { quorum, up, status, logs, down, 'demo-failover': demo };
const [name = 'quorum', argument] = process.argv.slice(2);
if (!Object.hasOwn(commands, name))
  fail(`the command ${name} does not exist; use one of ${Object.keys(commands).join(', ')}`);
await commands[name](argument);

async function quorum(written) {
  const brokers = known('broker').length;
  if (brokers > 0) refuseOtherCluster(`a cluster with ${brokers} separate brokers`, 'quorum');
  // If a quorum already exists, `VOTERS` defaults to the size of that quorum, so that a restart includes all voters.
  const count = nodeCount('VOTERS', written, { known: known('voter').length, byDefault: votersDefault });
  const voters = Array.from({ length: count }, (_, at) => node('voter', at + 1));
  checkQuorumSize(voters);
  await startAll(voters, { voters, rolesOfVoter: 'quorum,broker' });
  const size = count === 1 ? 'one node' : `${count} nodes`;
  printNextSteps(`The cluster has ${size}. Each node is a voter and a broker.`, voters, 'quorum');
}

async function up(written) {
  const knownBrokers = known('broker').length;
  if (knownBrokers === 0 && known('voter').length > 0) refuseOtherCluster('a cluster without separate brokers', 'up');
  const count = nodeCount('BROKERS', written, { known: knownBrokers, byDefault: brokersDefault });
  const voters = Array.from({ length: votersDefault }, (_, at) => node('voter', at + 1));
  const brokers = Array.from({ length: count }, (_, at) => node('broker', firstBroker + at));
  await startAll([...voters, ...brokers], { voters, rolesOfVoter: 'quorum' });
  const size = `${voters.length} voters and ${count === 1 ? 'one broker' : `${count} brokers`}`;
  printNextSteps(`The cluster has ${size}.`, brokers, 'up');
}

function nodeCount(name, written, { known, byDefault }) {
  const count = written !== undefined ? Number(written) : known > 0 ? known : byDefault;
  if (!Number.isInteger(count) || count < 1 || count > nodesMax)
    fail(`${name} is ${written}, which is not a number from 1 to ${nodesMax}`);
  return count;
}

async function startAll(nodes, { voters, rolesOfVoter }) {
  if (!existsSync(program)) fail(`${shownPath(program)} does not exist; run: make build`);
  mkdirSync(dataFolder, { recursive: true });
  for (const each of nodes) {
    if (findProcess(each) === undefined && (await isInUse(each.api)))
      fail(
        `another process uses ${each.api}, for example a node of a cluster in a different folder; stop that process first`,
      );
  }
  for (const each of nodes) {
    const pid = findProcess(each);
    if (pid === undefined) start(each, { voters, roles: each.kind === 'voter' ? rolesOfVoter : 'broker' });
    console.log(
      `${each.name}  ${each.api}  pid ${findProcess(each) ?? '?'}${pid === undefined ? '' : '  (already running)'}`,
    );
  }
  const reasons = await untilReady({
    findReasons: () => findReasons(nodes),
    print: (text) => console.log(text),
    now: () => Date.now(),
    sleep: delay,
  });
  if (reasons !== undefined)
    fail(`the cluster is not ready, and its state did not change for a minute; see: make logs\n  ${reasons}`);
}

function printNextSteps(sentence, nodes, target) {
  const pages = nodes.map(({ api }) => pageUrl(api, '')).join(', ');
  const kafka = nodes.map((each) => each.kafka).join(',');
  const command = `npx odradek${brokersOption(nodes)}`;
  console.log(`
${sentence} Data and logs are in ${shownPath(dataFolder)}/.
Web console of each node: ${pages}
Kafka clients connect to ${kafka}. Next steps:

  echo hello | ${command} produce greetings
  ${command} consume greetings
  ${command} cluster health
  make status         print the leaders, the in-sync replicas and the problems
  make demo-failover  kill leaders while records are written
  make logs           print the last log lines of each node
  make down           stop all nodes; make ${target} starts them again with their data`);
}

/**
 * Returns the option `-b` for the local cluster, or an empty string if commands do not need the option. Commands need
 * the option, for example, if the current context points to another cluster.
 */
function brokersOption(nodes) {
  const clusterOf = (...option) => odradek([...option, '-o', 'name', 'cluster', 'info']).stdout;
  return clusterOf() === clusterOf('-b', nodes[0].api) ? '' : ` -b ${nodes.map(({ api }) => api).join(',')}`;
}

/**
 * Ends the script with an error if the size of the existing quorum differs from the length of `voters`. This script
 * cannot add or remove voters.
 */
function checkQuorumSize(voters) {
  const count = known('voter').length;
  if (count > 0 && count !== voters.length)
    refuseOtherCluster(`a quorum of ${count} voters`, `quorum VOTERS=${voters.length}`);
}

/**
 * Ends the script with an error: the user wants to start one cluster, but the data folder contains another. `target` is
 * the `make` target that the user asked for, with its variables.
 */
function refuseOtherCluster(existing, target) {
  const folder = shownPath(dataFolder);
  const kinds = ['voter', 'broker'].filter((kind) => known(kind).length > 0);
  fail(`${folder}/ contains ${existing}. Start this cluster again:
  make ${startTarget()}
Or delete this cluster with all its records, and start a new one:
  make down && rm -r ${kinds.map((kind) => `${folder}/${kind}-*`).join(' ')} && make ${target}`);
}

/** Returns the `make` target that starts the existing cluster again. */
function startTarget() {
  return known('broker').length > 0 ? 'up' : 'quorum';
}

function shownPath(path) {
  const below = relative(process.cwd(), path);
  return below === '' || below.startsWith('..') ? path : below;
}

function isInUse(endpoint) {
  const [host, port] = endpoint.split(':');
  return new Promise((resolve) => {
    const socket = createConnection(Number(port), host, () => resolve(true));
    socket.on('error', () => resolve(false));
    socket.on('connect', () => socket.destroy());
  });
}

function start(each, { voters, roles }) {
  const all = voters.map(({ id, peer }) => `${id}@${peer}`).join(',');
  const settings = [
    `node.id=${each.id}`,
    `node.roles=${roles}`,
    `api.listen=${each.api}`,
    `peer.listen=${each.peer}`,
    `kafka.listen=${roles.includes('broker') ? each.kafka : 'none'}`,
    `quorum.voters=${all}`,
    'log.format=json',
  ].flatMap((setting) => ['--set', setting]);
  const log = openSync(each.logFile, 'a');
  const child = spawn(process.execPath, [program, 'server', '--data', each.folder, ...settings], {
    cwd: root,
    detached: true,
    stdio: ['ignore', log, log],
  });
  closeSync(log);
  child.unref();
  writeFileSync(each.pidFile, `${child.pid}\n`);
}

/** For each node that is not ready, returns the reason as a sentence. */
async function findReasons(nodes) {
  const dead = nodes.find((each) => findProcess(each) === undefined);
  if (dead !== undefined)
    fail(`${dead.name} has stopped; the last lines of ${dead.logFile} are:\n${lastLines(dead.logFile, 5)}`);
  const reasons = await Promise.all(nodes.map(findReason));
  const removed = await findRemovedVoters(nodes.filter(({ kind }) => kind === 'voter'));
  if (removed.length > 0) fail(removed.map(({ advice }) => advice).join('\n'));
  const waiting = nodes.filter(({ kind }, at) => kind === 'voter' && reasons[at] !== undefined);
  const ready = nodes.find((each) => each.kind === 'voter' && !waiting.includes(each));
  if (waiting.length > 0 && ready !== undefined) await checkDirectoryIds(waiting, ready);
  return nodes.flatMap(({ name }, at) => (reasons[at] === undefined ? [] : [`${name}: ${reasons[at]}`]));
}

/**
 * Ends the script with an error if the directory id of one of `voters` differs from the id that the quorum has stored.
 * Such a voter never becomes ready. The function gets the stored ids from `ready`, a voter that is ready.
 */
async function checkDirectoryIds(voters, ready) {
  const { voters: storedVoters = [] } = await fetchQuorum(ready.api);
  for (const voter of voters) {
    const { id, name, folder } = voter;
    const stored = storedVoters.find(({ nodeId }) => nodeId === id)?.directoryId;
    const actual = readDirectoryId(folder);
    if (stored === undefined || actual === undefined || stored === actual) continue;
    fail(`${name} is running, but does not vote, because ${shownPath(folder)}/ was deleted or replaced and has a new directory id.
Remove the old voter from the quorum, and add the voter with its new directory id:
  npx odradek -b ${ready.api} quorum remove ${id} --directory ${stored}
  ${addCommand(voter, ready)}`);
  }
}

/**
 * Returns the ids of the nodes in `voters` that were removed from the quorum, each with advice for the user. The
 * function uses the voter list of the leader, because a removed node can still have the old list.
 */
async function findRemovedVoters(voters) {
  const quorums = await Promise.all(voters.map(({ api }) => fetchQuorum(api)));
  const [latest] = quorums
    .filter(({ role }) => role === 'QUORUM_ROLE_LEADER')
    .sort((left, right) => right.term - left.term);
  if (latest === undefined) return [];
  const leader = node('voter', latest.nodeId);
  return voters
    .filter(({ id, folder }) => readDirectoryId(folder) && !latest.voters.some(({ nodeId }) => nodeId === id))
    .map((voter) => ({
      id: voter.id,
      advice: `node ${voter.id} is running, but is not a voter any more. Add the node to the quorum again:
  ${addCommand(voter, leader)}`,
    }));
}

/** Returns the command that asks the node `ready` to add `voter` to the quorum. */
function addCommand({ id, api, peer, folder }, ready) {
  return `npx odradek -b ${ready.api} quorum add ${id} --directory ${readDirectoryId(folder)} --peer ${peer} --api ${api}`;
}

/** Returns the state of the quorum as the node knows it, or an empty object if the node does not answer. */
async function fetchQuorum(api) {
  try {
    const response = await fetch(pageUrl(api, 'odradek.v1.QuorumService/GetQuorum'), {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: '{}',
      signal: AbortSignal.timeout(pageMsMax),
    });
    return await response.json();
  } catch {
    return {};
  }
}

/** Returns undefined if the voter has not created its data folder yet. */
function readDirectoryId(folder) {
  const file = join(folder, 'quorum/meta');
  return existsSync(file) ? /^directory (\w+)$/m.exec(readFileSync(file, 'utf8'))?.[1] : undefined;
}

/** Returns the reason why a node is not ready, or undefined if it is ready. A ready voter knows a leader. */
async function findReason({ api, kind }) {
  try {
    const readiness = await fetchPage(api, 'readyz');
    if (readiness !== 'ok') return readiness.replace(/^the node is not ready: /, '');
    const hasLeader = kind === 'broker' || /^odradek_raft_leader [1-9]/m.test(await fetchPage(api, 'metrics'));
    return hasLeader ? undefined : 'the quorum has no leader';
  } catch {
    return 'it does not answer yet';
  }
}

/** The HTTP port of a node is 200 higher than its API port. */
function pageUrl(api, name) {
  const [host, port] = api.split(':');
  return `http://${host}:${Number(port) + 200}/${name}`;
}

async function fetchPage(api, name, timeoutMs = pageMsMax) {
  const response = await fetch(pageUrl(api, name), { signal: AbortSignal.timeout(timeoutMs) });
  return (await response.text()).trim();
}

function odradek(words) {
  return spawnSync(process.execPath, [program, ...words], { encoding: 'utf8' });
}

/** Returns the endpoints of the nodes that do not answer. */
async function findSilent(nodes) {
  const pages = await Promise.allSettled(nodes.map(({ api }) => fetchPage(api, 'readyz', answerMsMax)));
  return new Set(nodes.filter((_, at) => pages[at].status === 'rejected').map(({ api }) => api));
}

async function status() {
  const nodes = knownNodes();
  if (nodes.length === 0) fail('there is no cluster; start one with: make quorum');
  const running = known('voter').filter((each) => findProcess(each) !== undefined);
  const silent = await findSilent(nodes);
  const removed = await findRemovedVoters(running.filter(({ api }) => !silent.has(api)));
  const isRemoved = (voter) => removed.some(({ id }) => id === voter.id);
  // A command calls the nodes in this order. Nodes that do not answer come last, because the command would wait for
  // them until its timeout. Removed voters are not called, because their metadata is outdated.
  const endpoints = running
    .filter((each) => !isRemoved(each))
    .map(({ api }) => api)
    .sort((left, right) => silent.has(left) - silent.has(right));
  const run = (...words) => odradek(['-b', endpoints.join(','), ...words]);
  const quorum = running.length === 0 ? undefined : run('-o', 'json', 'quorum', 'status');
  const { clusterId, leaderId, term } = quorum?.status === 0 ? JSON.parse(quorum.stdout) : {};
  const listed = quorum?.status === 0 ? run('-o', 'json', 'broker', 'list') : undefined;
  const brokers = listed?.status === 0 ? JSON.parse(listed.stdout) : [];
  const titles = ['NODE', 'PROCESS', 'API', 'QUORUM', 'BROKER', 'LEADERS', 'REPLICAS'];
  const undetected = [];
  const rows = nodes.map((each) => {
    const { kind, id, name, api } = each;
    const pid = findProcess(each);
    const isLeader = kind === 'voter' && id === leaderId;
    const broker = brokers.find(({ brokerId }) => brokerId === id);
    // A stopped node can still appear as active or as the leader until it has missed some heartbeats.
    if (pid === undefined && (isLeader || broker?.state === 'active')) undetected.push(name);
    if (pid === undefined) return [name, 'down', api, '-', '-', '-', '-'];
    const role = kind === 'broker' ? '-' : isRemoved(each) ? 'removed' : isLeader ? 'leader' : 'voter';
    const state = `pid ${pid}${silent.has(api) ? ' (no answer)' : ''}`;
    return [name, state, api, role, broker?.state, broker?.leaderCount, broker?.replicaCount];
  });
  console.log(table([titles, ...rows]));
  if (running.length === 0) fail(`no voter is running; start the voters with: make ${startTarget()}`);
  if (quorum.status !== 0) fail(errorText(quorum.stderr));
  console.log(`\ncluster      ${clusterId}\nterm         ${term}`);
  if (typeof leaderId !== 'number') console.log('the quorum has no leader');
  for (const { advice } of removed) console.log(`\n${advice}`);
  if (undetected.length > 0 && typeof leaderId === 'number')
    console.log(
      `\nThe cluster has not detected yet that ${undetected.join(' and ')} stopped. Try again in a few seconds.`,
    );
  if (brokers.length > 0) console.log(`\n${firstLines(run('partition', 'list'), linesShownMax)}`);
  const health = run('cluster', 'health');
  console.log(`\n${health.stdout}${health.stderr}`.trimEnd());
}

/** Converts the JSON errors that a command prints with `-o json` to plain text. */
function errorText(stderr) {
  const lines = stderr.trimEnd().split('\n');
  return lines
    .flatMap((line) => {
      if (!line.startsWith('{"error":')) return [line];
      const { message, hint = '' } = JSON.parse(line).error;
      return [message, ...hint.split('\n').map((each) => `  ${each}`)];
    })
    .join('\n')
    .trimEnd();
}

function table(rows) {
  const text = rows.map((row) => row.map((cell) => String(cell ?? '-')));
  const widths = text[0].map((_, at) => Math.max(...text.map((row) => row[at].length)));
  return text
    .map((row) =>
      row
        .map((cell, at) => cell.padEnd(widths[at]))
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}

/**
 * Returns the first `max` lines of a list of partitions. The function first moves the partitions of internal topics,
 * such as `__groups`, to the end of the list.
 */
function firstLines({ stdout, stderr }, max) {
  const isInternal = (line) => Number(line.startsWith('__'));
  const lines = `${stdout}${stderr}`
    .trimEnd()
    .split('\n')
    .sort((left, right) => isInternal(left) - isInternal(right));
  const more = lines.length - max;
  return [...lines.slice(0, max), ...(more > 0 ? [`... and ${more} more`] : [])].join('\n');
}

async function demo() {
  const running = knownNodes().filter((each) => findProcess(each) !== undefined);
  const brokers = known('broker').length > 0 ? running.filter(({ kind }) => kind === 'broker') : running;
  const target = knownNodes().length === 0 ? 'up' : startTarget();
  if (brokers.length < 3) fail(`this command needs three running brokers; start them with: make ${target}`);
  if (!existsSync(clientLibrary)) fail(`${shownPath(clientLibrary)} does not exist; run: make build`);
  const { connect } = await import(pathToFileURL(clientLibrary));
  const { demoFailover } = await import('./demo-failover.mjs');
  const nodeOf = (id) => running.find((each) => each.id === id);
  const isCorrect = await demoFailover({
    connect,
    brokers: brokers.map(({ api }) => api),
    recordFile: join(shownPath(dataFolder), 'failover-demo.txt'),
    nodeName: (id) => nodeOf(id).name,
    kill: async (id) => {
      process.kill(findProcess(nodeOf(id)), 'SIGKILL');
      while (findProcess(nodeOf(id)) !== undefined) await delay(10);
    },
    restart: async (id) => start(nodeOf(id), { voters: known('voter'), roles: rolesOf(nodeOf(id)) }),
  });
  process.exitCode = isCorrect ? 0 : 1;
}

/** Returns the roles of a node. If the cluster has no separate brokers, each voter is also a broker. */
function rolesOf({ kind }) {
  if (kind === 'broker') return 'broker';
  return known('broker').length > 0 ? 'quorum' : 'quorum,broker';
}

function logs() {
  const nodes = knownNodes().filter(({ logFile }) => existsSync(logFile));
  if (nodes.length === 0) fail('there are no logs; start a cluster with: make quorum');
  if (!process.stdout.isTTY) {
    spawn('tail', ['-q', '-n', '20', ...nodes.map(({ logFile }) => logFile)], { stdio: 'inherit' });
    return;
  }
  for (const { name, logFile } of nodes) {
    const tail = spawn('tail', ['-n', '20', '-F', logFile], { stdio: ['ignore', 'pipe', 'ignore'] });
    createInterface({ input: tail.stdout }).on('line', (line) => console.log(`${name}  ${logText(line)}`));
  }
}

/** Converts a JSON line of a node's log to text. The function returns other lines, such as a stack trace, unchanged. */
function logText(line) {
  if (!line.startsWith('{"level":')) return line;
  const { level, time, node: _node, msg, ...facts } = JSON.parse(line);
  const written = Object.entries(facts).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
  const text = [time.slice(11, -1), level.padEnd(5), msg, '', ...written].join(' ').trimEnd();
  // Replaces control characters that JSON does not escape, because a terminal would interpret them.
  return text.replaceAll(/[\u007F-\u009F\u202A-\u202E\u2066-\u2069]/g, '\uFFFD');
}

async function down() {
  // The script stops the brokers first, because a broker can transfer its leaderships only while the quorum runs.
  const stopped = (await stopAll(known('broker'))) + (await stopAll(known('voter')));
  console.log(
    stopped === 0 ? 'no node is running' : `The data is kept. Start the cluster again with: make ${startTarget()}`,
  );
}

async function stopAll(nodes) {
  const stopping = nodes.flatMap((each) => {
    const pid = findProcess(each);
    if (pid !== undefined) process.kill(pid, 'SIGTERM');
    return pid === undefined ? [] : [{ each, pid }];
  });
  const untilMs = Date.now() + stopMsMax;
  for (const { each, pid } of stopping) {
    while (findProcess(each) !== undefined && Date.now() < untilMs) await delay(50);
    const late = findProcess(each) !== undefined;
    if (late) process.kill(pid, 'SIGKILL');
    console.log(`${each.name}  ${late ? `did not stop within ${stopMsMax} ms and was killed` : 'stopped'}`);
  }
  for (const { pidFile } of nodes) rmSync(pidFile, { force: true });
  return stopping.length;
}

function knownNodes() {
  return [...known('voter'), ...known('broker')];
}

/** Returns all voters or all brokers that have a log file in the data folder. */
function known(kind) {
  const names = existsSync(dataFolder) ? readdirSync(dataFolder) : [];
  const ids = names.flatMap((each) => new RegExp(`^${kind}-([1-9][0-9]?)\\.log$`).exec(each)?.[1] ?? []);
  return ids
    .map(Number)
    .sort((left, right) => left - right)
    .map((id) => node(kind, id));
}

/**
 * Returns the process id of a running node. The function checks the command line, because another process can get the
 * same process id after the node has stopped.
 */
function findProcess({ pidFile, folder }) {
  if (!existsSync(pidFile)) return undefined;
  const pid = Number(readFileSync(pidFile, 'utf8'));
  try {
    const command = execFileSync('ps', ['-o', 'command=', '-p', String(pid)], { encoding: 'utf8' });
    return command.includes(folder) && !command.includes('<defunct>') ? pid : undefined;
  } catch {
    return undefined;
  }
}

function lastLines(file, count) {
  return readFileSync(file, 'utf8').trimEnd().split('\n').slice(-count).join('\n');
}

function fail(message) {
  console.error(message);
  process.exit(1);
}
