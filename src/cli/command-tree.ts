/**
 * All commands of `odradek`, with their arguments, options and help texts. The program loads the code of a command when
 * the command runs.
 */
import { Command, Option } from 'commander';
import { readCommonOptions, readOutputOptions, type OutputOptions, type WrittenOptions } from './options.ts';
import type { RemoteCommands } from './remote-commands.ts';
import type { CommandContext } from './cluster-client.ts';
import type { DevOptions } from './server/dev.ts';
import type { ServerOptions } from './server/settings.ts';
import type { InviteOptions } from './security/invitation.ts';
import type { FolderOption } from './security/security.ts';
import type { Terminal } from './terminal.ts';
import type { CheckName } from './tools/check.ts';
import type { RpcOptions } from './tools/rpc.ts';
import type { VerifyTopicOptions } from './tools/verify-log.ts';

const dryRun = ['--dry-run', 'Validate the request without changing anything'] as const;
const plan = [
  '--plan',
  'Print the replicas that would move, the bytes to copy and the expected duration, without moving replicas',
] as const;
const yes = ['-y, --yes', 'Do not ask for confirmation'] as const;
const yesUnneeded = ['-y, --yes', 'Has no effect, because this command never asks for confirmation'] as const;
const watch = [
  '-w, --watch [interval]',
  'Repeat the output after each interval, until ctrl-C (default interval: 2s)',
] as const;
const compression = ['--compression <codec>', 'Codec: none, gzip, snappy, lz4 or zstd', 'none'] as const;
const assignment = [
  '--assignment <ids>',
  'Broker ids of the replicas of one new partition: ID[,ID...]; repeat the option for each partition',
] as const;
const topicPartitions = '-t, --topic <topic[:partitions]>';
const resetMembers = [
  '--force',
  'Reset the group even if it has members; the members continue at the new offsets',
] as const;
/** The same option as `--replicas`, with the name that Kafka uses. */
const replicationFactor = (): Option => new Option('--replication-factor <count>').hideHelp();
const offsetsDryRun = ['--dry-run', 'Print the old and the new offsets without changing them'] as const;

export function commandTree(terminal: Terminal): Command {
  const root = new Command('odradek')
    .description('Run and manage Odradek, a log broker like Kafka with a Raft metadata quorum and a gRPC API.')
    .exitOverride()
    .configureOutput({
      writeOut: (text) => terminal.outHelp(text),
      writeErr: (text) => terminal.err(text),
      outputError: () => {},
    })
    .helpOption('-h, --help', 'Print the help of this command')
    .helpCommand('help [command]', 'Print the help of a command')
    .option(
      '-b, --brokers <list>',
      'Nodes to connect to, HOST:PORT[,HOST:PORT...] (env: ODRADEK_BROKERS; default: ports 7081-7083 and 7091-7093 on this machine, if only one cluster uses these ports)',
    )
    .option('--context <name>', 'Context of the cluster to connect to; see `odradek context`')
    .option(
      '--cert <file>',
      'Connect with TLS; authenticate with the private key and certificate in this PEM file (env: ODRADEK_CERT)',
    )
    .option(
      '--ca <file>',
      'Connect with TLS; trust node certificates from this CA (env: ODRADEK_CA; default: the CA in the --cert file)',
    )
    .option(
      '--user <name>',
      'Connect with TLS; log in as this user with the password in ODRADEK_PASSWORD (env: ODRADEK_USER)',
    )
    .option(
      '--token-file <file>',
      'Connect with TLS; authenticate with the token (JWT) in this file (env: ODRADEK_TOKEN_FILE, or the token itself in ODRADEK_TOKEN)',
    )
    .option('-o, --output <format>', 'Output format: table, wide, json, ndjson, yaml or name', 'table')
    .option(
      '--timeout <duration>',
      'Maximum time to wait for a response (default: 5s); for produce, consume and copy: maximum time without progress (default: 1m)',
    )
    .showSuggestionAfterError(true)
    .addHelpText('after', helpAfter)
    .addHelpText('afterAll', ({ command }) =>
      command.parent === null ? '' : '\n`odradek --help` describes the common options, such as -b, -o and --timeout.',
    );
  addServerCommands(root, terminal);
  addTopicCommands(root, terminal);
  addPartitionCommands(root, terminal);
  addRecordCommands(root, terminal);
  addGroupCommands(root, terminal);
  addTransactionCommands(root, terminal);
  addBrokerCommands(root, terminal);
  addClusterCommands(root, terminal);
  addBackupCommands(root, terminal);
  addQuorumCommands(root, terminal);
  addSecurityCommands(root, terminal);
  addAccessCommands(root, terminal);
  addStorageCommands(root, terminal);
  addVerifyAndBench(root, terminal);
  addToolCommands(root, terminal);
  addContextCommands(root, terminal);
  addCompletion(root, terminal);
  return root;
}

const helpAfter = `
Exit codes: 0 ok, 1 failed, 2 wrong usage, 3 not found, 4 conflict, 5 not authorised, 6 no node available,
7 timeout, 8 damage found, 130 interrupted.

First steps:
  odradek dev                    run a whole cluster in one process until ctrl-C
  odradek produce TOPIC          write the lines of stdin as records; the first record creates the topic
  odradek consume TOPIC          print the records of a topic
  odradek cluster health         print the problems of the cluster and how to solve them`;

function addServerCommands(root: Command, terminal: Terminal): void {
  root
    .command('dev')
    .description('Run a whole cluster in this process until ctrl-C, without configuration')
    .option(
      '--brokers <count>',
      'Number of nodes; each node is a broker and a voter (default: the number of nodes in the data folder, or 1)',
    )
    .option('--data <folder>', 'Data folder', './data/dev')
    .option('--ephemeral', 'Store the data in a temporary folder, and delete the folder when the cluster stops')
    .option('--port <number>', 'API port of the first node; the other nodes use the next ports', '7091')
    .option('--verbose', 'Also print log messages of level info')
    .action(async (options: DevOptions, command: Command) => {
      const { runDev } = await import('./server/dev.ts');
      // If the user typed `--brokers` before `dev`, commander assigns this option to `odradek` instead of `odradek
      // dev`.
      const owner = [command, root].find((each) => each.getOptionValueSource('brokers') === 'cli');
      const brokers = owner && { brokers: String(owner.getOptionValue('brokers')) };
      await runDev({ ...options, ...brokers }, terminal);
    });
  root
    .command('server')
    .description('Run a node until SIGTERM or ctrl-C')
    .option('-c, --config <file>', 'YAML file with settings; see `odradek config example`')
    .option('--data <folder>', 'Data folder; the same as --set data.path=FOLDER')
    .option('--set <key=value>', 'Set one setting, section.name=value; repeat the option for more settings', collect)
    .option('--print-config', 'Print the value of every setting and the source of the value, and exit')
    .action(async (options: ServerOptions) => {
      const { runServer } = await import('./server/server.ts');
      await runServer(options, terminal);
    });
  root
    .command('config')
    .description('Print the settings of `odradek server`')
    .command('example')
    .description('Print a YAML file that contains every setting with its default')
    .action(async () => {
      const { exampleConfig, settingTable } = await import('./server/setting-table.ts');
      terminal.out(exampleConfig(settingTable));
    });
}

function addTopicCommands(root: Command, terminal: Terminal): void {
  const topic = root.command('topic').description('Create, describe, change and delete topics');
  topic
    .command('create <name>')
    .description('Create a topic')
    .option('-p, --partitions <count>', 'Number of partitions (default: num.partitions of the cluster)')
    .option(
      '-r, --replicas <count>',
      'Number of replicas of each partition (default: default.replication.factor of the cluster)',
    )
    .addOption(replicationFactor())
    .option('-c, --config <name=value>', 'Set a config of the topic; repeat the option for more configs', collect)
    .option(...assignment, collect)
    .option('--if-not-exists', 'Succeed if the topic exists, even if its partitions or configs differ')
    .option(...dryRun)
    .action(remoteAction(terminal, 'createTopic'));
  topic.command('list').description('List all topics').action(remoteAction(terminal, 'listTopics'));
  topic
    .command('describe <name>')
    .description('Print the configs of a topic, and the leader and replicas of each partition')
    .action(remoteAction(terminal, 'describeTopic'));
  topic
    .command('alter <name>')
    .description('Add partitions to a topic, or change its replication factor or configs')
    .option('-p, --partitions <count>', 'New number of partitions; it cannot decrease')
    .option(
      '-r, --replicas <count>',
      'New number of replicas of each partition; the command does not wait until the new replicas have all records (see `partition moves`)',
    )
    .addOption(replicationFactor())
    .option('-c, --config <name=value>', 'Set a config of the topic; repeat the option for more configs', collect)
    .option(
      '--reset <name>',
      'Remove a config of the topic, so that the config of the cluster applies; repeat the option for more configs',
      collect,
    )
    .option(...assignment, collect)
    .option(...plan)
    .option(
      '--expect-revision <revision>',
      'Fail if the topic has changed after this revision; `odradek topic describe` prints the current revision',
    )
    .option(...dryRun)
    .action(remoteAction(terminal, 'alterTopic'));
  topic
    .command('delete <name>')
    .description('Delete a topic with all its records')
    .option('--if-exists', 'Succeed if the topic does not exist')
    .option(...yes)
    .option(...dryRun)
    .action(remoteAction(terminal, 'deleteTopic'));
}

function addPartitionCommands(root: Command, terminal: Terminal): void {
  const partition = root
    .command('partition')
    .description('List partitions, elect their leaders, and move their replicas');
  partition
    .command('list')
    .description('List the partitions of all topics')
    .option('--under-replicated', 'List partitions with fewer in-sync replicas than replicas')
    .option('--leaderless', 'List partitions without a leader')
    .option('--moved-leader', 'List partitions whose leader is not the preferred leader (the first replica)')
    .action(remoteAction(terminal, 'listPartitions'));
  partition
    .command('elect [topic]')
    .description('Elect the first replica of each partition as the leader (default: partitions of all topics)')
    .option(
      '-p, --partition <number>',
      'Elect the leader of this partition only; repeat the option for more partitions',
      collect,
    )
    .option(
      '--unclean',
      'If a partition has no leader, allow any replica to become the leader; records that the new leader does not have are lost',
    )
    .option(...yes)
    .option(...dryRun)
    .action(remoteAction(terminal, 'electPartitionLeaders'));
  partition
    .command('move <topic>')
    .description('Move the replicas of partitions to other brokers')
    .option('-p, --partition <number>', 'Partition to move; repeat the option for more partitions', collect)
    .option('--to <ids>', 'New brokers: ID[,ID...]; the first broker is the preferred leader')
    .option('--cancel', 'Cancel the move in progress, and keep the original replicas')
    .option(...plan)
    .option(...dryRun)
    .action(remoteAction(terminal, 'movePartitions'));
  partition
    .command('balance')
    .description(
      'Move replicas until they are spread evenly over the brokers and racks; without this command, the cluster balances the replicas after auto.replica.rebalance.delay.ms',
    )
    .option(...plan)
    .action(remoteAction(terminal, 'balancePartitions'));
  partition
    .command('moves')
    .description('List the moves in progress, with their copy rates and what each move is waiting for')
    .action(remoteAction(terminal, 'listMoves'));
}

function addRecordCommands(root: Command, terminal: Terminal): void {
  root
    .command('produce <topic>')
    .description('Write each line of the input as a record, without its line break')
    .option(
      '-p, --partition <number>',
      'Write all records to this partition (default: chosen by the record key; for records without a key, the partition changes after each batch)',
    )
    .option('--keep-partitions', 'Write each record to the partition given in its input line (for --format ndjson)')
    .option(
      '-f, --format <format>',
      'Input format: lines (each line is a value; a line ends with LF or CR LF) or ndjson (the output of `odradek consume -o ndjson`)',
      'lines',
    )
    .option('-k, --key <text>', 'Key of all records')
    .option('--key-separator <text>', 'Text between the key and the value in each line')
    .option('-H, --header <name=value>', 'Add a header to all records; repeat the option for more headers', collect)
    .option('--tombstone', 'Write one tombstone (a record without a value) to delete a key; the command reads no input')
    .option(...compression)
    .option(
      '--acks <mode>',
      'Replicas that must store a record before it is acknowledged: all (all in-sync replicas), leader or none',
      'all',
    )
    .action(remoteAction(terminal, 'produceRecords'));
  root
    .command('consume <topic>')
    .description('Print the records of a topic')
    .option(
      '--from <position>',
      'First record: start, end, an offset such as 700, -10 (the last ten offsets; transaction markers and compaction leave gaps), @2026-01-31T12:00 or @-1h (one hour ago); FROM:UNTIL prints a range; with --group, only start or end is allowed, and applies to partitions without a committed offset (default: start)',
    )
    .option('-n, --limit <count>', 'Stop after this number of records')
    .option('-p, --partition <number>', 'Read this partition only')
    .option('-f, --follow', 'Wait for new records, and for unavailable brokers, until ctrl-C')
    .option(
      '-g, --group <name>',
      'Read as a member of a consumer group and commit the printed offsets, until ctrl-C; without --follow, fail after an outage of --timeout',
    )
    .option('--session <duration>', 'Session timeout of the group member', '10s')
    .action(remoteAction(terminal, 'consume'));
  root
    .command('search <topic> [text]')
    .description('Search a topic for records that contain a text in their key, value or headers')
    .option('-k, --key <text>', 'Print only records with this key')
    .option('-H, --header <name=value>', 'Print only records with this header; NAME alone matches any value')
    .option('--from <position>', 'First record to search, or a range FROM:UNTIL, as for `odradek consume`', 'start')
    .option('-n, --limit <count>', 'Stop after this number of matching records', '100')
    .option('-p, --partition <number>', 'Search this partition only')
    .action(remoteAction(terminal, 'searchRecords'));
  root
    .command('copy <source> <target>')
    .description('Copy the records of a topic to another topic, with their keys, headers, timestamps and partitions')
    .option('--to <cluster>', 'Target cluster: HOST:PORT[,HOST:PORT...] or a context (default: the same cluster)')
    .option('-f, --follow', 'Continue with new records until ctrl-C')
    .option(...compression)
    .addHelpText('after', '\nTo continue an interrupted copy, run the same command again.')
    .action(remoteAction(terminal, 'copyRecords'));
}

function addGroupCommands(root: Command, terminal: Terminal): void {
  const group = root.command('group').description('Describe consumer groups and change their committed offsets');
  group.command('list').description('List all consumer groups').action(remoteAction(terminal, 'listGroups'));
  group
    .command('describe <name>')
    .description('Print the members of a consumer group, and its offset and lag in each partition')
    .action(remoteAction(terminal, 'describeGroup'));
  group
    .command('lag <name>')
    .description('Print the lag of a consumer group in records and in time')
    .option(...watch)
    .action(remoteAction(terminal, 'printLag'));
  group
    .command('reset <name>')
    .description("Set a consumer group's committed offsets")
    .option(
      '--to <position>',
      'New position: start, end, an offset such as 700, -10 (ten offsets before the end), @2026-01-31T12:00 or @-1h (one hour ago)',
    )
    .option('--shift <records>', 'Add a number to the committed offsets, such as 100 or -100')
    .option('--like <group>', 'Copy the committed offsets of another group')
    .option(
      topicPartitions,
      'Reset these partitions only, such as orders or orders:0,3; repeat the option for more topics',
      collect,
    )
    .option(...resetMembers)
    .option(...offsetsDryRun)
    .action(remoteAction(terminal, 'resetGroup'));
  group
    .command('delete <name>')
    .description('Delete an empty consumer group, or delete the offsets of a group for some topics')
    .option(topicPartitions, 'Delete only the offsets of these partitions; repeat the option for more topics', collect)
    .option(...yes)
    .action(remoteAction(terminal, 'deleteGroup'));
  group
    .command('export <name>')
    .description(
      'Print the committed offsets of a consumer group as JSON lines; `odradek group import` reads these lines',
    )
    .action(remoteAction(terminal, 'exportGroup'));
  group
    .command('import <name>')
    .description('Set the committed offsets of a consumer group from JSON lines on stdin')
    .option(...resetMembers)
    .option(...offsetsDryRun)
    .action(remoteAction(terminal, 'importGroup'));
}

function addTransactionCommands(root: Command, terminal: Terminal): void {
  const transaction = root.command('transaction').description('Describe and abort the transactions of producers');
  transaction
    .command('list')
    .description('List all transactional ids and their latest transactions')
    .action(remoteAction(terminal, 'listTransactions'));
  transaction
    .command('describe <id>')
    .description('Print the latest transaction of a transactional id, with its partitions and consumer groups')
    .action(remoteAction(terminal, 'describeTransaction'));
  transaction
    .command('abort <id>')
    .description(
      'Abort the open transaction of a transactional id; its producer gets an error and must repeat the transaction',
    )
    .option(...yes)
    .action(remoteAction(terminal, 'abortTransaction'));
}

function addBrokerCommands(root: Command, terminal: Terminal): void {
  const broker = root.command('broker').description('Describe, drain and remove brokers');
  broker.command('list').description('List all registered brokers').action(remoteAction(terminal, 'listBrokers'));
  broker
    .command('describe <id>')
    .description('Print the state, endpoints, directories and number of partitions of a broker')
    .action(remoteAction(terminal, 'describeBroker'));
  broker
    .command('drain <id>')
    .description('Move all replicas of a broker to other brokers, for example before you remove the broker')
    .option(...plan)
    .option(...dryRun)
    .action(remoteAction(terminal, 'drainBroker'));
  broker
    .command('undrain <id>')
    .description('Stop draining a broker; replicas that have already moved do not return')
    .option(...dryRun)
    .action(remoteAction(terminal, 'undrainBroker'));
  broker
    .command('remove <id>')
    .description(
      'Remove a broker that has no replicas from the cluster; if the broker is still running, its process stops',
    )
    .option('--if-exists', 'Succeed if the broker is not registered')
    .option(...yesUnneeded)
    .option(...dryRun)
    .action(remoteAction(terminal, 'removeBroker'));
  broker
    .command('log-dirs [id]')
    .description('List the size and offsets of each partition log on a broker (default: on all brokers)')
    .option('--topic <name>', 'List the logs of this topic only')
    .action(remoteAction(terminal, 'listLogDirs'));
  broker
    .command('log-level <id> <level>')
    .description("Set a node's log level until it restarts: debug, info, warn or error")
    .option('--component <name>', 'Set the level of one component: api, broker, network, partitions or quorum')
    .action(remoteAction(terminal, 'setLogLevel'));
}

function addClusterCommands(root: Command, terminal: Terminal): void {
  const cluster = root
    .command('cluster')
    .description('Describe and upgrade the cluster, and change its configs and feature levels');
  cluster
    .command('info')
    .description('Print the cluster id, and the number of voters, brokers, topics and partitions')
    .action(remoteAction(terminal, 'clusterInfo'));
  cluster
    .command('health')
    .description('Print the problems of the cluster and how to solve them; exit code 1 if a problem is critical')
    .option(...watch)
    .action(remoteAction(terminal, 'clusterHealth'));

  cluster
    .command('upgrade')
    .description('Compare the release of each node with the release of this CLI, and print the next step of an upgrade')
    .option('--to <release>', 'Release that all nodes should run, for example the previous release to undo an upgrade')
    .option(
      '--finish',
      'Raise the feature levels after all nodes run the new release; afterwards, a node cannot start with the previous release',
    )
    .action(remoteAction(terminal, 'upgradeCluster'));

  addConfigCommands(cluster, terminal);

  const features = cluster
    .command('features')
    .description('List and change feature levels; raise a level after every node runs the new release');
  features
    .command('list')
    .description('List all features with their current and supported levels')
    .action(remoteAction(terminal, 'listFeatures'));
  features
    .command('upgrade <name> <level>')
    .description('Raise the level of a feature')
    .option(...dryRun)
    .action(remoteAction(terminal, 'setFeatureLevel', 'upgrade'));
  features
    .command('downgrade <name> <level>')
    .description('Lower the level of a feature')
    .option(...dryRun)
    .action(remoteAction(terminal, 'setFeatureLevel', 'downgrade'));
}

function addConfigCommands(cluster: Command, terminal: Terminal): void {
  const config = cluster
    .command('config')
    .description('Read and change configs of the cluster, a broker, a topic or a consumer group');
  const withResource = (command: Command): Command =>
    command
      .option('--topic <name>', 'Use the configs of this topic (default: configs of the cluster)')
      .option('--broker <id>', 'Use the configs of this broker (default: configs of the cluster)')
      .option('--group <name>', 'Use the configs of this consumer group (default: configs of the cluster)');
  withResource(config.command('list'))
    .description('List the current value of every config, and the source of the value')
    .action(remoteAction(terminal, 'showConfigs', []));
  withResource(config.command('get <names...>'))
    .description('Print the current values of the given configs')
    .action(remoteAction(terminal, 'showConfigs'));
  withResource(config.command('set <name=value...>'))
    .description('Set configs; if one value is invalid, no config changes')
    .option(...dryRun)
    .action(remoteAction(terminal, 'setConfigs'));
  withResource(config.command('unset <names...>'))
    .description('Remove configs, so that the inherited values apply')
    .option(...dryRun)
    .action(remoteAction(terminal, 'unsetConfigs'));
  config
    .command('explain [name]')
    .description(
      'Explain the configs whose names begin with NAME, with their values and defaults (default: all configs)',
    )
    .action(remoteAction(terminal, 'explainConfigs'));
}

function addBackupCommands(root: Command, terminal: Terminal): void {
  const backup = root
    .command('backup')
    .description('Copy the topics, consumer groups and configs of a cluster to a folder, and restore them');
  backup
    .command('create <folder>')
    .description('Copy all records, topics, committed offsets and configs of the cluster to a new folder')
    .action(remoteAction(terminal, 'createBackup'));
  backup
    .command('restore <folder>')
    .description('Copy a backup into an empty cluster')
    .option('-r, --replicas <count>', 'Number of replicas of each partition (default: as in the backup)')
    .addOption(replicationFactor())
    .option('--compression <codec>', 'Codec of the restored records: none, gzip, snappy, lz4 or zstd', 'lz4')
    .action(remoteAction(terminal, 'restoreBackup'));
}

function addQuorumCommands(root: Command, terminal: Terminal): void {
  const quorum = root.command('quorum').description('Describe and change the metadata quorum');
  quorum
    .command('status')
    .description('Print the leader and the term of the metadata quorum, and the log position of each voter')
    .option(...watch)
    .action(remoteAction(terminal, 'printQuorumStatus'));
  quorum
    .command('add <id>')
    .description('Copy the metadata log to a running node, and then add the node to the voters')
    .requiredOption(
      '--directory <id>',
      'Directory id of the node: 32 hex digits; the log messages of the node contain this id in the field "ours"',
    )
    .requiredOption('--peer <endpoint>', 'Endpoint HOST:PORT that other nodes use to reach the new voter')
    .requiredOption('--api <endpoint>', 'Endpoint HOST:PORT that clients use to reach the new voter')
    .option(...dryRun)
    .action(remoteAction(terminal, 'addVoter'));
  quorum
    .command('remove <id>')
    .description('Remove a voter from the quorum')
    .option('--directory <id>', 'Directory id of the voter (default: the id that the quorum has stored)')
    .option(...yes)
    .option(...dryRun)
    .action(remoteAction(terminal, 'removeVoter'));
  quorum
    .command('transfer [id]')
    .description('Transfer the leadership to a voter (default: the voter with the most complete log)')
    .action(remoteAction(terminal, 'transferLeadership'));
  quorum
    .command('shell [words...]')
    .description('Browse the metadata with the commands ls, cat and cd (default: read the commands from stdin)')
    .action(remoteAction(terminal, 'runShell'));
}

const securityFolder = ['--folder <folder>', 'Folder with the certificates of this machine', './security'] as const;

function addCaCommands(security: Command, terminal: Terminal): void {
  security
    .command('replace-ca')
    .description(
      'Create a new CA that signs all future certificates; certificates from the previous CA stay valid until you run remove-old-ca',
    )
    .option(...securityFolder)
    .action(async (options: FolderOption) => {
      const { replaceAuthority } = await import('./security/security.ts');
      replaceAuthority(terminal, options);
    });
  security
    .command('remove-old-ca')
    .description('On this machine, reject the certificates of all CAs except the newest CA')
    .option(...securityFolder)
    .action(async (options: FolderOption) => {
      const { removeOldAuthorities } = await import('./security/security.ts');
      removeOldAuthorities(terminal, options);
    });
}

function addSecurityCommands(root: Command, terminal: Terminal): void {
  const security = root
    .command('security')
    .description('Create the certificates that nodes and clients use to connect to a cluster');
  security
    .command('init <hosts...>')
    .description(
      'Create the CA of a new cluster and the certificates of node 1 (this machine); HOSTS are the addresses of the first voters, with this machine first',
    )
    .option(...securityFolder)
    .action(async (hosts: readonly string[], options: FolderOption) => {
      const { initSecurity } = await import('./security/security.ts');
      initSecurity(terminal, hosts, options);
    });
  security
    .command('invite <id> [host]')
    .description(
      'Invite another node: print a `join` command that creates its certificate, and wait until you run that command on the invited machine',
    )
    .option(
      '--listen <endpoint>',
      'Address HOST:PORT at which this command waits for the other machine (default: port 7481 on the host of node 1)',
    )
    .option(...securityFolder)
    .action(async (id: string, host: string | undefined, options: InviteOptions) => {
      const { inviteNode } = await import('./security/invitation.ts');
      await inviteNode(terminal, { id, host, ...options });
    });
  security
    .command('join <invitation>')
    .description('Create the certificate and the settings of this node, with the invitation that `invite` has printed')
    .option(...securityFolder)
    .action(async (invitation: string, options: FolderOption) => {
      const { joinCluster } = await import('./security/invitation.ts');
      await joinCluster(terminal, invitation, options);
    });
  security
    .command('node <id> [host]')
    .description('Create the certificate of a node that cannot run `join`, such as a node in a container')
    .option(...securityFolder)
    .action(async (id: string, host: string | undefined, options: FolderOption) => {
      const { addNode } = await import('./security/security.ts');
      addNode(terminal, { id, host, ...options });
    });
  for (const [type, description] of [
    ['admin', 'Create the certificate of an administrator, who can call every method'],
    ['client', 'Create the certificate of a client; `odradek acl` gives the client access to topics and groups'],
  ] as const)
    security
      .command(`${type} <name>`)
      .description(description)
      .option(...securityFolder)
      .action(async (name: string, options: FolderOption) => {
        const { addUser } = await import('./security/security.ts');
        addUser(terminal, { type, name }, options);
      });
  addCaCommands(security, terminal);
}

function addAccessCommands(root: Command, terminal: Terminal): void {
  const needsTls =
    '\nPasswords, ACLs and limits apply only to clients that use TLS.\nIf a node accepts clients without TLS, these clients have full access.';
  const user = root
    .command('user')
    .description('Manage users that log in with a password')
    .addHelpText('after', needsTls);
  user.command('list').description('List the users that have a password').action(remoteAction(terminal, 'listUsers'));
  user
    .command('set <name>')
    .description('Create a new password for a user and print it; connections that used the old password are closed')
    .option('--password-stdin', 'Read the new password from stdin (default: a random password)')
    .action(remoteAction(terminal, 'setPassword'));
  user
    .command('delete <name>')
    .description('Delete the password, ACLs and limits of a user')
    .option(...yesUnneeded)
    .action(remoteAction(terminal, 'deleteUser'));
  user
    .command('limit <name>')
    .description(
      'Replace the limits of a user; the limits apply per broker (* stands for all users without limits of their own)',
    )
    .option('--produce <size>', 'Maximum bytes per second to write, such as 10MiB (default: no limit)')
    .option('--consume <size>', 'Maximum bytes per second to read, such as 10MiB (default: no limit)')
    .option('--requests <number>', 'Maximum requests per second (default: no limit)')
    .option('--connections <number>', 'Maximum connections at the same time (default: no limit)')
    .action(remoteAction(terminal, 'limitUser'));
  user.command('limits').description('List the limits of all users').action(remoteAction(terminal, 'listLimits'));

  const acl = root
    .command('acl')
    .description(
      'Manage access rules (ACLs), which allow or deny operations of users on topics, groups and the cluster',
    )
    .addHelpText('after', needsTls);
  acl.command('list').description('List all ACLs').action(remoteAction(terminal, 'listAcls'));
  const operations = `
Operations: all, read, write, create, delete, alter, describe, describe-configs, alter-configs.
Resources: topic:NAME, group:NAME, transactional-id:NAME or cluster. A * at the end of a name stands for any text.`;
  const deleteAll = '\n`odradek user delete` deletes a user with all its ACLs.';
  for (const [name, description] of [
    ['allow', 'Allow operations of a user (* stands for all users)'],
    ['deny', 'Deny operations of a user, even if another ACL allows them'],
    ['delete', 'Delete the ACLs of a user for these operations'],
  ] as const)
    acl
      .command(`${name} <user> <operations> <resource>`)
      .description(description)
      .addHelpText(
        'after',
        `${operations}\n\nExample: odradek acl ${name} alice read,write 'topic:shop-*'${name === 'delete' ? deleteAll : ''}`,
      )
      .action(remoteAction(terminal, 'changeAcls', name));
}

function addStorageCommands(root: Command, terminal: Terminal): void {
  const storage = root.command('storage').description('Inspect the files of a partition log without a running node');
  storage
    .command('dump <file...>')
    .description('Print the contents of log files; -o json prints one array, and -o ndjson prints one line per entry')
    .option('--deep', 'Decompress the batches and print their records')
    .action(async (paths: readonly string[], { deep = false }: { deep?: boolean }, command: Command) => {
      const { dumpStorageFiles } = await import('./storage/dump.ts');
      await dumpStorageFiles(terminal, { paths, isDeep: deep, output: outputOf(command).output });
    });
  storage
    .command('verify <folder...>')
    .description(
      'Verify the checksums of all partition logs in the given folders and report damage; the command only reads the files',
    )
    .action(async (folders: readonly string[], _options: unknown, command: Command) => {
      const { verifyStorage } = await import('./storage/verify.ts');
      await verifyStorage(terminal, folders, outputOf(command));
    });
}

function addVerifyAndBench(root: Command, terminal: Terminal): void {
  const verify = root
    .command('verify')
    .description('Verify that a cluster does not lose, duplicate, change or reorder acknowledged records');
  verify
    .command('run <topic>')
    .description(
      'Write numbered records to a topic, read the records back and verify them; you can stop nodes during the test',
    )
    .option('-n, --count <records>', 'Number of records', '100000')
    .option('--size <bytes>', 'Size of each value', '100')
    .option('--rate <records>', 'Maximum records per second (default: unlimited)')
    .option('--history <file>', 'Write all requests and responses to a new file')
    .action(async (topic: string, options: VerifyTopicOptions, command: Command) => {
      const { verifyTopic } = await import('./tools/verify-log.ts');
      await withCluster(command, terminal, (context) => verifyTopic(context, topic, options));
    });
  verify
    .command('check <history>')
    .description(
      'Check a history file for lost, duplicated or reordered records; the history can come from Odradek or from another log broker',
    )
    .option(
      '--to-the-end',
      'Also report acknowledged records that were never read; use only if clients read every partition to its end after the last write',
    )
    .action(async (path: string, options: { toTheEnd?: boolean }, command: Command) => {
      const { checkHistory } = await import('./tools/verify-log.ts');
      await checkHistory(terminal, outputOf(command), path, options);
    });

  const bench = root
    .command('bench')
    .description('Measure the throughput and latency of a cluster with the client library');
  const withSize = (command: Command, count: string): Command =>
    command
      .option('-n, --count <records>', 'Number of records', count)
      .option('--size <bytes>', 'Size of each value', '100');
  withSize(bench.command('produce <topic>'), '1000000')
    .description('Measure how many records per second the cluster acknowledges')
    .action(remoteAction(terminal, 'benchProduce'));
  bench
    .command('consume <topic>')
    .description('Read all records of a topic and measure the records per second')
    .action(remoteAction(terminal, 'benchConsume'));
  withSize(bench.command('latency <topic>'), '1000')
    .description('Send one record at a time, and measure the time until each record is acknowledged')
    .action(remoteAction(terminal, 'benchLatency'));
}

const checks: Readonly<Record<CheckName, string>> = {
  connect: 'Check that every broker answers at its advertised endpoint',
  health: 'Check that the cluster reports no problems',
  quorum: 'Check that the metadata quorum has a leader',
};

function addToolCommands(root: Command, terminal: Terminal): void {
  root
    .command('rpc [method]')
    .description('Call a method of the gRPC API with JSON (default: list all methods)')
    .option('-d, --data <json>', 'Request as JSON', '{}')
    .option('--example', 'Print an example request with all fields instead of calling the method')
    .action(async (method: string | undefined, { data, example = false }: RpcOptions, command: Command) => {
      // Only this command imports `rpc.ts`, because that file loads the descriptors of all messages.
      const { callMethod, listMethods, printExample } = await import('./tools/rpc.ts');
      if (method === undefined) return listMethods({ terminal, options: outputOf(command) });
      if (example) return printExample({ terminal, options: outputOf(command) }, method);
      return withCluster(command, terminal, (context) => callMethod(context, method, data));
    });

  const check = root
    .command('check')
    .description('Print one line for a monitoring system; exit code 0 ok, 1 warning, 2 critical, 3 unknown');
  for (const [name, description] of Object.entries(checks))
    check
      .command(name)
      .description(description)
      .action(remoteAction(terminal, 'runCheck', name));

  const monitoring = root
    .command('monitoring')
    .description('Print alert rules and a dashboard for the metrics of the nodes');
  monitoring
    .command('alerts')
    .description('Print alert rules for Prometheus')
    .action(async () => (await import('./tools/monitoring.ts')).printAlerts(terminal));
  monitoring
    .command('dashboard')
    .description('Print a dashboard for Grafana')
    .action(async () => (await import('./tools/monitoring.ts')).printDashboard(terminal));

  root
    .command('errors [reason]')
    .description('Explain an error of the API, such as NOT_LEADER, and what to do about it (default: list all errors)')
    .action(async (reason: string | undefined, _options: unknown, command: Command) => {
      const { printErrors } = await import('./tools/errors.ts');
      await printErrors(terminal, outputOf(command), reason);
    });
  root
    .command('version')
    .description('Print the version of this program')
    .action(async (_options: unknown, command: Command) => {
      const { printVersion } = await import('./release.ts');
      await printVersion(terminal, outputOf(command));
    });
}

function addContextCommands(root: Command, terminal: Terminal): void {
  const context = root
    .command('context')
    .description('Manage contexts: named clusters that commands can use instead of endpoints');
  const load = () => import('./tools/contexts.ts');
  context
    .command('list')
    .description('List all contexts and mark the current context')
    .action(async (_options: unknown, command: Command) => (await load()).listContexts(terminal, outputOf(command)));
  context
    .command('add <name> <brokers>')
    .description('Add or change a context; write the brokers as HOST:PORT[,HOST:PORT...]')
    .addHelpText(
      'after',
      '\nThe context also stores the certificates from --cert and --ca, the user name, the password, and\nthe path of --token-file.',
    )
    .action(async (name: string, endpoints: string, _options: unknown, command: Command) =>
      (await load()).addContext(terminal, { name, endpoints }, command.optsWithGlobals<WrittenOptions>()),
    );
  context
    .command('use <name>')
    .description('Make a context the default cluster of all commands')
    .action(async (name: string, _options: unknown, command: Command) =>
      (await load()).useContext(terminal, name, command.optsWithGlobals<WrittenOptions>()),
    );
  context
    .command('delete <name>')
    .description('Delete a context')
    .option(...yesUnneeded)
    .action(async (name: string, _options: unknown, command: Command) =>
      (await load()).deleteContext(terminal, name, command.optsWithGlobals<WrittenOptions>()),
    );
}

function addCompletion(root: Command, terminal: Terminal): void {
  root
    .command('completion <shell>')
    .description('Print a bash, zsh or fish completion script for commands and topics')
    .addHelpText('after', '\nAdd this line to ~/.bashrc:  source <(odradek completion bash)')
    .action(async (shell: string) => {
      const { completionScript } = await import('./tools/completion.ts');
      terminal.out(completionScript(shell));
    });
  root
    .command('complete [words...]', { hidden: true })
    .allowUnknownOption()
    .action(async (words: readonly string[], _options: unknown, command: Command) => {
      const { completions } = await import('./tools/completion.ts');
      const topics = async (): Promise<readonly string[]> => {
        // The timeout is short, because the shell is blocked until it gets the completions.
        const options = { ...readCommonOptions(command.optsWithGlobals<WrittenOptions>()), timeoutMs: 800 };
        const { topicNamesAt } = await import('./remote-commands.ts');
        return topicNamesAt(terminal, options);
      };
      const found = await completions(root, words, topics);
      terminal.out(found.map((each) => `${each}\n`).join(''));
    });
}

function outputOf(command: Command): OutputOptions {
  return readOutputOptions(command.optsWithGlobals<WrittenOptions>());
}

function collect(value: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, value];
}

type RemoteWork = (context: CommandContext, commands: RemoteCommands) => Promise<void>;

async function withCluster(command: Command, terminal: Terminal, work: RemoteWork): Promise<void> {
  const options = readCommonOptions(command.optsWithGlobals<WrittenOptions>());
  const { realContext, remoteCommands } = await import('./remote-commands.ts');
  try {
    await work(await realContext(terminal, options), remoteCommands);
  } catch (error) {
    const { explainTlsMismatch } = await import('./security/tls-mismatch.ts');
    throw await explainTlsMismatch(error, options);
  }
}

/**
 * Returns the action of a command that calls a cluster. The action calls the function `name` in `remote-commands.ts`.
 * That function receives the context, the values in `first`, and then the arguments and options that the user typed.
 */
function remoteAction(terminal: Terminal, name: keyof RemoteCommands, ...first: readonly unknown[]) {
  return (...values: unknown[]): Promise<void> =>
    withCluster(values.at(-1) as Command, terminal, (context, commands) => {
      const run = commands[name] as (context: CommandContext, ...values: unknown[]) => Promise<void>;
      return run(context, ...first, ...values.slice(0, -1));
    });
}
