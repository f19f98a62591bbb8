import { type Command, InvalidArgumentError, Option } from 'commander'
import { examples, keyValue, port } from '../../cli/options.ts'
import { addOutputOptions, type OutputFlags } from '../../cli/output/output-options.ts'
import type { Session } from '../../cli/session.ts'
import { addTlsOptions } from '../../process/server-options.ts'
import {
  type AddMasterFlags,
  type ClusterFlags,
  type ClusterStartFlags,
  LOG_FILE_MIB,
  LOG_FILES,
} from './cluster-flags.ts'
import {
  CLUSTER_MODES,
  EACH_CORE,
  MASTERS_MAX,
  type MasterCount,
  NAME_SERVERS_MAX,
  RAFT_ALIAS,
  SLAVES_MAX,
} from './cluster-plan.ts'
import { addGenerate } from './generate/generate-command.ts'

const LOG_LINES = { default: 100, max: 1_000_000 }
const RUNNING_NODE =
  'node name, such as broker-a or broker-a/n1, or a role: leader, follower or witness (broker-b/leader with multiple Raft groups)'

/**
 * Adds `apogee cluster start|status|logs|stop|kill|pause|resume|add-master`, for a cluster on this machine. The other
 * verbs of `apogee cluster` ask any cluster.
 */
export function addClusterCommand(program: Command, session: Session): void {
  const cluster = program
    .command('cluster')
    .description('run a cluster on this machine; deploy or inspect any cluster')
    .addHelpText(
      'after',
      `${examples(
        'apogee cluster start --mode sync-replica',
        'apogee cluster start --mode raft',
        'apogee cluster --mode multi-master --masters 3 --detach',
        'apogee cluster kill leader',
        'apogee cluster status',
        'apogee cluster generate --mode raft --hosts mq1,mq2,mq3 --out mq',
        'apogee cluster list',
      )}
Each node is a separate process. Its subdirectory of --dir holds its
configuration (which you can edit), its log and its messages.
`,
    )
  cluster.commandsGroup('A cluster on this machine:')
  addStart(cluster, session)
  addStatus(cluster, session)
  addLogs(cluster, session)
  addStop(cluster, session)
  addKill(cluster, session)
  addPause(cluster, session)
  addResume(cluster, session)
  addAddMaster(cluster, session)
  cluster.commandsGroup('A cluster on your servers:')
  addGenerate(cluster, session)
}

function addStart(cluster: Command, session: Session): void {
  const start = cluster
    .command('start', { isDefault: true })
    .argument('[node]', 'start only this node of an existing cluster')
    .description(
      `Start a cluster on this machine, with one process per NameServer and broker.
It runs until Ctrl-C, or with --detach until \`apogee cluster stop\`.
An existing cluster in the directory starts with its current configuration.`,
    )
    .summary('start a cluster, or one of its nodes')
  addShape(start)
  addProxy(start)
  start
    .option(
      '--secure',
      'enable access control on all nodes: generate credentials and save them in a CLI context',
    )
    .option('--detach', 'return when the cluster is ready, and leave it running')
    .option('--restart', 'restart nodes that exit unexpectedly; not with --detach')
  addDir(start)
  addRemembered(start)
    .addHelpText(
      'after',
      `${examples(
        'apogee cluster start --mode raft',
        'apogee cluster start --mode raft --secure',
        'apogee cluster start --mode raft --proxy-port 8080',
        'apogee cluster start --mode sync-replica --masters 2 --slaves 1',
        'apogee cluster start --mode async-replica --set flushDiskType=SYNC_FLUSH --detach',
        'apogee cluster start --mode multi-master --masters cores --host 0.0.0.0 --secure --restart',
        'apogee cluster start broker-a',
      )}
Nodes are named namesrv-1, broker-a (a master), broker-a/1 (its first slave),
broker-a/n0 (a Raft member) and proxy. Their directory names work too.
With --standby, kill and stop also accept a whole site: site-1 or site-2.
`,
    )
    .action((node: string | undefined, flags: ClusterStartFlags) =>
      session.perform(async (signal) => {
        const { startCluster, startNode } = await import('./cluster-actions.ts')
        if (node !== undefined) return await startNode(session.io, node, flags, signal)
        return await startCluster(session.io, flags, signal)
      }),
    )
}

/** Adds the options that describe a new cluster. */
function addShape(start: Command): void {
  start
    .addOption(
      new Option(
        '--mode <mode>',
        `topology of a new cluster; ${RAFT_ALIAS} is an alias of raft`,
      ).choices([...CLUSTER_MODES, RAFT_ALIAS]),
    )
    .option(
      '--masters <number>',
      `number of masters or Raft groups in a new cluster; "${EACH_CORE}" means one per core (default: 1 for single and raft, otherwise 2)`,
      masterCount,
    )
    .option(
      '--slaves <number>',
      'slaves per master, or followers per Raft group (default: 1 for async-replica and sync-replica, 2 for raft, otherwise 0)',
      count(0, SLAVES_MAX),
    )
    .option('--witness', 'add a witness to each Raft group; --slaves then defaults to 1')
    .option(
      '--standby',
      'add a second site, site-2, with a NameServer and a standby of each master',
    )
    .option(
      '--nameservers <number>',
      'number of NameServers in a new cluster (default: 1)',
      count(1, NAME_SERVERS_MAX),
    )
    .option(
      '--host <address>',
      'address that the nodes of a new cluster listen on (bindAddress; 127.0.0.1)',
    )
    .option(
      '--base-port <port>',
      'port of the first NameServer; broker ports start 20 higher (default: 9876 and 10911, or other free ports)',
      port,
    )
    .option(
      '--set <key=value>',
      'write this setting to each new broker.conf; may be repeated',
      keyValue,
      [],
    )
}

/** Adds the options of the proxy. They also apply to an existing cluster. */
function addProxy(start: Command): void {
  start
    .option(
      '--proxy-port <port>',
      'add a proxy that serves all remoting and gRPC clients on this port; 0 picks a free port',
      port,
    )
    .option(
      '--proxy-address <host[:port]>',
      'address at which clients reach the proxy, if it is behind a port mapping (remotingAccessAddr)',
      hostAndOptionalPort,
    )
}

function addRemembered(start: Command): Command {
  start.optionsGroup('Options for all nodes, which the cluster remembers:')
  return addTlsOptions(start)
    .option(
      '--log-file-size <MiB>',
      `size at which a node's log is rotated (default: ${LOG_FILE_MIB.default})`,
      count(1, LOG_FILE_MIB.max),
    )
    .option(
      '--log-files <number>',
      `rotated log files to keep for each node (default: ${LOG_FILES.default})`,
      count(1, LOG_FILES.max),
    )
}

function addLogs(cluster: Command, session: Session): void {
  const logs = cluster
    .command('logs')
    .argument('<node>', RUNNING_NODE)
    .description("Print the last lines of a node's log, including its rotated files.")
    .summary("print the end of a node's log")
    .option('--lines <number>', 'number of lines', count(1, LOG_LINES.max), LOG_LINES.default)
  addDir(logs)
    .addHelpText(
      'after',
      examples('apogee cluster logs leader', 'apogee cluster logs proxy --lines 1000'),
    )
    .action((node: string, flags: ClusterFlags & { lines: number }) =>
      session.perform(async () => {
        const { showLog } = await import('./cluster-actions.ts')
        return await showLog(session.io, node, flags)
      }),
    )
}

function addAddMaster(cluster: Command, session: Session): void {
  const add = cluster
    .command('add-master')
    .argument(
      '[name]',
      'brokerName of the master (default: the next one, such as broker-c)',
      brokerName,
    )
    .description(
      `Add a master with its replicas, or a Raft group, to a running or stopped
cluster, and give it the topics, groups and users of the others. This remaps
the keys of ordered messages. After an interruption, repeat the command.`,
    )
    .summary('add a master with its replicas')
    .option('--yes', 'skip the confirmation (APOGEE_YES=1)')
  addDir(add)
    .addHelpText(
      'after',
      examples('apogee cluster add-master', 'apogee cluster add-master broker-c --yes'),
    )
    .action((name: string | undefined, flags: AddMasterFlags) =>
      session.perform(async (signal) => {
        const { addMaster } = await import('./add-master.ts')
        return await addMaster(session.io, name, flags, signal)
      }),
    )
}

function addStatus(cluster: Command, session: Session): void {
  const status = cluster
    .command('status')
    .description(
      `Show each node of a cluster on this machine: its role, process state, commit log
end offset and replication lag, whether it is in sync, and whether it accepts
writes and reads.`,
    )
    .summary('show the nodes of a cluster on this machine')
  addDir(status)
  addOutputOptions(status)
    .addHelpText('after', examples('apogee cluster status', 'apogee cluster status -o json'))
    .action((flags: ClusterFlags & OutputFlags) =>
      session.perform(async () => {
        const { showStatus } = await import('./cluster-actions.ts')
        return await showStatus(session.io, flags)
      }),
    )
}

function addStop(cluster: Command, session: Session): void {
  const stop = cluster
    .command('stop')
    .argument('[node]', `stop only this node: ${RUNNING_NODE}`)
    .description(
      `Stop a cluster gracefully: the masters finish in-flight requests first,
then the slaves and NameServers stop. A proxy stops before all of them.`,
    )
    .summary('stop a cluster or one node gracefully')
  addDir(stop)
    .addHelpText('after', examples('apogee cluster stop', 'apogee cluster stop broker-b'))
    .action((node: string | undefined, flags: ClusterFlags) =>
      session.perform(async () => {
        const { stopCluster } = await import('./cluster-actions.ts')
        return await stopCluster(session.io, node ?? null, flags)
      }),
    )
}

function addKill(cluster: Command, session: Session): void {
  const kill = cluster
    .command('kill')
    .argument('<node>', RUNNING_NODE)
    .description('Kill a node with SIGKILL to simulate a crash; `start NODE` restarts it.')
    .summary('kill a node to simulate a crash')
  addDir(kill)
    .addHelpText('after', examples('apogee cluster kill broker-a', 'apogee cluster kill leader'))
    .action((node: string, flags: ClusterFlags) =>
      session.perform(async () => {
        const { killNode } = await import('./cluster-actions.ts')
        return await killNode(session.io, node, flags)
      }),
    )
}

function addPause(cluster: Command, session: Session): void {
  const pause = cluster
    .command('pause')
    .argument('<node>', RUNNING_NODE)
    .description('Pause a node with SIGSTOP: it hangs, but its connections stay open.')
    .summary('pause a node to simulate a hang')
  addDir(pause)
    .addHelpText(
      'after',
      examples('apogee cluster pause broker-a/1', 'apogee cluster pause follower'),
    )
    .action((node: string, flags: ClusterFlags) =>
      session.perform(async () => {
        const { pauseNode } = await import('./cluster-actions.ts')
        return await pauseNode(session.io, node, true, flags)
      }),
    )
}

function addResume(cluster: Command, session: Session): void {
  const resume = cluster
    .command('resume')
    .argument('<node>', 'node name, such as broker-a/n1')
    .description('Resume a paused node with SIGCONT.')
    .summary('resume a paused node')
  addDir(resume)
    .addHelpText('after', examples('apogee cluster resume broker-a/1'))
    .action((node: string, flags: ClusterFlags) =>
      session.perform(async () => {
        const { pauseNode } = await import('./cluster-actions.ts')
        return await pauseNode(session.io, node, false, flags)
      }),
    )
}

function addDir(command: Command): Command {
  return command.option('--dir <dir>', 'cluster directory', 'cluster')
}

function hostAndOptionalPort(text: string): string {
  const match = /^(?:\[[\da-f:.]+\]|[\w.-]+)(?::(\d{1,5}))?$/i.exec(text)
  const number = Number(match?.[1] ?? 1)
  if (match !== null && number >= 1 && number <= 65_535) return text
  throw new InvalidArgumentError('must be host or host:port, with an IPv6 address in brackets')
}

function brokerName(text: string): string {
  if (/^[a-z][\w-]{0,63}$/i.test(text) && text !== 'proxy' && text !== 'secrets') return text
  throw new InvalidArgumentError(
    'must be a letter and up to 63 letters, digits, - and _, other than proxy and secrets',
  )
}

function masterCount(text: string): MasterCount {
  return text === EACH_CORE ? text : count(1, MASTERS_MAX, ` or "${EACH_CORE}"`)(text)
}

function count(min: number, max: number, alternative = ''): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (text.trim() !== '' && Number.isInteger(value) && value >= min && value <= max) return value
    throw new InvalidArgumentError(`must be an integer (${min} to ${max})${alternative}`)
  }
}
