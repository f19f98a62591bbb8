import { resolve } from 'node:path'
import type { Logger } from '@apogee/base'
import { ExitCode } from '../../cli/exit-codes.ts'
import type { CliIo } from '../../cli/io.ts'
import type { OutputFlags } from '../../cli/output/output-options.ts'
import { ProgressLine } from '../../cli/output/progress-line.ts'
import { writeOutput } from '../../cli/output/write-output.ts'
import { runnable } from '../../cli/runnable.ts'
import { announce } from '../../process/banner.ts'
import { lastLines } from '../../process/log-files.ts'
import { ProcessLog } from '../../process/logging.ts'
import { warnOnWindows } from '../../process/windows.ts'
import type { Secured } from '../../secure/secure-files.ts'
import { startContext } from '../../secure/start-context.ts'
import { changedOptions } from './change-options.ts'
import { checkFits } from './check-fits.ts'
import { ClusterError } from './cluster-error.ts'
import type { ClusterFlags, ClusterStartFlags, RememberedFlags } from './cluster-flags.ts'
import { readOptions, rememberedOf, saveOptions, tlsArguments } from './cluster-options.ts'
import {
  CLUSTER_MODES,
  clusterShape,
  EACH_CORE,
  isAtSecondSite,
  mastersForCores,
  planNodes,
  portsOf,
  usualPortBases,
} from './cluster-plan.ts'
import { checkNewProxy, clientAddressOf, configureProxy, proxyPortOn } from './cluster-proxy.ts'
import { type ClusterStatus, clusterStatus, statusTable } from './cluster-status.ts'
import { findNode, findRunningNode, findRunningNodes } from './find-node.ts'
import { nearbyClustersHint } from './nearby-clusters.ts'
import {
  isWildcard,
  LOOPBACK,
  modeOf,
  type NodeFolder,
  readNodes,
  writeNodes,
} from './node-folders.ts'
import { NodeProcess } from './node-process.ts'
import { checkHost, freeBase } from './port-search.ts'
import { stopNodes } from './stages.ts'
import { slavesInSync, startNodes } from './start-nodes.ts'
import { watchNodes } from './watch-nodes.ts'

/**
 * Creates the cluster if there is none in the folder, and starts the nodes that do not run. Then stays in the
 * foreground until it is told to end. With `--detach`, returns when the cluster serves.
 */
export async function startCluster(
  io: CliIo,
  flags: ClusterStartFlags,
  signal: AbortSignal,
): Promise<number> {
  if (flags.restart === true && flags.detach === true) {
    throw new ClusterError(
      'CLUSTER_OPTION_INVALID',
      '--restart cannot be used with --detach: it needs the command to keep running',
    )
  }
  const dir = resolve(flags.dir)
  const changes = await prepareFolder(io, dir, flags)
  const nodes = readNodes(dir)
  const processes = nodes.map((node) => new NodeProcess(node))
  const secured =
    flags.secure === true
      ? await (await import('./cluster-access.ts')).secureCluster(dir, processes)
      : null
  const isRunning = processes.every(({ pid }) => pid !== null)
  if (isRunning && io.out.isTerminal) {
    await tellRunning(io, dir, processes)
    return ExitCode.OK
  }
  // When all nodes run already, another command has started them, and this one must not end them.
  const attached = flags.detach !== true && !isRunning
  const line = new ProgressLine(io.err)
  const progress = (text: string): void => line.show(text)
  const started = await startNodes(processes, { attached, signal, progress }).finally(() =>
    line.clear(),
  )
  try {
    const behind = await slavesInSync(processes, signal, progress).finally(() => line.clear())
    const output = new ProcessLog({ level: 'info', format: 'auto' }, 'cluster')
    const log = output.of()
    const hasNewTls = tlsArguments(changes).length > 0
    await announceCluster(io, { dir, processes, secured, hasNewTls }, log)
    warnOnWindows(log)
    warnOfIncompleteMaster(dir, log)
    if (flags.masters === EACH_CORE) compareWithCores(nodes, log)
    for (const node of behind) {
      output
        .of(node)
        .warn({ event: 'slave_not_in_sync' }, 'The slave is not in sync with its master yet')
    }
    if (!attached) return ExitCode.OK
    await watchNodes(processes, { dir, restarts: flags.restart === true, signal, output })
    log.info({ event: 'cluster_stopping' }, 'The cluster is stopping')
  } finally {
    if (attached) await stopNodes(processes)
    // Interrupted during the start: stop the nodes that were started so far.
    else if (signal.aborted) await stopNodes(started)
  }
  return ExitCode.OK
}

/** Creates the cluster or checks that the options fit it, and saves the options that have changed. Returns those. */
async function prepareFolder(
  io: CliIo,
  dir: string,
  flags: ClusterStartFlags,
): Promise<RememberedFlags> {
  const nodes = readNodes(dir)
  if (nodes.length > 0) checkFits(dir, nodes, flags)
  const changes = await changedOptions(dir, nodes, flags)
  if (nodes.length === 0) await makeCluster(io, dir, flags)
  if (Object.keys(changes).length > 0) saveOptions(dir, changes)
  await configureProxy(dir, readNodes(dir), flags)
  return changes
}

function warnOfIncompleteMaster(dir: string, log: Logger): void {
  const master = readOptions(dir).addedMasters?.find(({ isComplete }) => !isComplete)
  if (master === undefined) return
  log.warn(
    { event: 'master_incomplete', brokerName: master.brokerName },
    'The addition of a master was interrupted, so it may lack topics and groups',
  )
}

/** Warns when the cluster was made for another number of cores. It keeps its masters, because each has its own queues. */
function compareWithCores(nodes: readonly NodeFolder[], log: Logger): void {
  const masters = new Set(nodes.flatMap((node) => (node.kind === 'broker' ? node.brokerName : [])))
    .size
  const cores = mastersForCores()
  if (masters === cores) return
  log.warn(
    { event: 'masters_differ_from_cores', masters, cores },
    'The cluster keeps its existing masters, although their number differs from the available cores',
  )
}

interface StartedCluster {
  readonly dir: string
  readonly processes: readonly NodeProcess[]
  readonly secured: Secured | null
  readonly hasNewTls: boolean
}

async function announceCluster(
  io: CliIo,
  { dir, hasNewTls, processes, secured }: StartedCluster,
  log: Logger,
): Promise<void> {
  const { clusterAccess, clusterContextTls, clusterLogin } = await import('./cluster-access.ts')
  const nodes = processes.map(({ node }) => node)
  const addresses = await addressesOf(dir, processes)
  const nameservers = processes.flatMap(({ address, node }) =>
    node.kind === 'namesrv' && !isAtSecondSite(node) ? address : [],
  )
  const notes = secured === null ? [] : startContext(io.environment, secured, nameservers, log)
  clusterContextTls(io, dir, hasNewTls, log)
  notes.push(...clusterLogin(io, dir, nodes))
  for (const what of io.out.isTerminal ? ['status', 'stop'] : [])
    notes.push({ what, text: runnable(`\`apogee cluster ${what}\``, io) })
  const access = clusterAccess(nodes, log)
  const facts = { name: `cluster ${modeOf(nodes)}`, addresses, store: null, access, notes }
  announce({ ...facts, readyMs: performance.now() }, log, io.out.isTerminal)
}

/** Writes the folders and configurations of a new cluster. Throws CLUSTER_OPTION_INVALID, CLUSTER_PORT_IN_USE. */
async function makeCluster(io: CliIo, dir: string, flags: ClusterStartFlags): Promise<void> {
  const { basePort, host = LOOPBACK, mode, proxyPort = 0, set } = flags
  if (mode === undefined) {
    throw new ClusterError('CLUSTER_OPTION_INVALID', `there is no cluster in ${dir} yet`, {
      hint: `create one with --mode: ${CLUSTER_MODES.join(', ')}`,
    })
  }
  const shape = clusterShape(mode, flags)
  await checkHost(host)
  checkNewProxy(flags)
  await proxyPortOn(host, proxyPort)
  const base = await freeBase(
    basePort,
    usualPortBases(),
    (one) => portsOf(planNodes(shape, one)),
    host,
  )
  const nodes = planNodes(shape, base)
  if (portsOf(nodes).includes(proxyPort)) {
    throw new ClusterError(
      'CLUSTER_PORT_IN_USE',
      `--proxy-port ${proxyPort} is another node's port`,
      {
        hint: 'choose another port, or move the other nodes with --base-port',
      },
    )
  }
  writeNodes(dir, nodes, set, host)
  await tellUnknownKeys(io, set)
}

/** Warns of keys that brokers do not know. The brokers start without them, and only their logs would say so. */
async function tellUnknownKeys(io: CliIo, set: ClusterStartFlags['set']): Promise<void> {
  if (set.length === 0) return
  const { brokerSettings } = await import('../../config/broker-settings.ts')
  const { formatProblem } = await import('../../config/placed-problem.ts')
  const flags = set.map((one) => ({ ...one, flag: '--set' }))
  const { problems } = brokerSettings({ path: undefined, flags, environment: {} })
  for (const problem of problems) {
    if (problem.code === 'CONFIG_UNKNOWN_KEY') await io.err.write(`${formatProblem(problem)}\n`)
  }
}

/**
 * Tells where a cluster that runs already can be reached. People who repeat the command from their shell's history want
 * to know this.
 */
async function tellRunning(
  io: CliIo,
  dir: string,
  processes: readonly NodeProcess[],
): Promise<void> {
  const addresses = await addressesOf(dir, processes)
  const width = Math.max(...addresses.map(({ what }) => what.length))
  const lines = addresses.map(({ address, what }) => `  ${what.padEnd(width)}  ${address}\n`)
  const next = '`apogee cluster status` shows its nodes, and `apogee cluster stop` stops it.'
  await io.out.write(
    `The cluster is already running.\n\n${lines.join('')}\n${runnable(next, io)}\n`,
  )
}

async function addressesOf(
  dir: string,
  processes: readonly NodeProcess[],
): Promise<{ what: string; address: string }[]> {
  const brokers = processes.filter(({ node }) => node.kind === 'broker')
  const second = processes.filter(isAtSecondSite)
  const { nodes: members } = await clusterStatus(
    brokers.filter(({ node }) => second.length > 0 || isMember(node)),
  )
  const roleOf = ({ name, node }: NodeProcess): string => {
    const status = members.find((one) => one.node === name)
    if (status?.role === 'STANDBY') return status.role
    return status?.raftRole ?? (node.kind === 'broker' && !isMember(node) ? node.brokerRole : '')
  }
  const grpc = brokers
    .filter((one) => !isAtSecondSite(one))
    .flatMap(({ grpcAddress }) => grpcAddress ?? [])
  const http = processes.flatMap(({ httpAddress }) => httpAddress ?? [])
  const proxies = processes.filter(({ node }) => node.kind === 'proxy')
  return [
    ...proxies.map((one) => ({ what: one.label, address: clientAddressOf(one) })),
    { what: 'namesrv', address: namesrvAddr(processes.filter((one) => !isAtSecondSite(one))) },
    ...(second.length === 0 ? [] : [{ what: 'site-2.namesrv', address: namesrvAddr(second) }]),
    ...brokers.map((one) => ({
      what: one.label,
      address: `${one.address} ${roleOf(one)}`.trimEnd(),
    })),
    ...(grpc.length === 0 ? [] : [{ what: 'grpc', address: grpc.join(';') }]),
    ...(http.length === 0 ? [] : [{ what: 'http', address: http.join(';') }]),
    ...(http.length === 0 ? [] : [{ what: 'console', address: `http://${http[0]}/console/` }]),
    ...(processes.every(({ node }) => isWildcard(node.host))
      ? [{ what: 'listens', address: 'on all interfaces' }]
      : []),
    { what: 'folder', address: dir },
  ]
}

function namesrvAddr(processes: readonly NodeProcess[]): string {
  return processes
    .filter(({ node }) => node.kind === 'namesrv')
    .map(({ address }) => address)
    .join(';')
}

function isMember(node: NodeFolder): boolean {
  return node.kind === 'broker' && node.memberId !== null
}

/** Starts one node of an existing cluster. The node runs until it is stopped, as with `--detach`. */
export async function startNode(
  io: CliIo,
  name: string,
  flags: ClusterStartFlags,
  signal: AbortSignal,
): Promise<number> {
  const { mode, masters, nameservers, slaves, host, basePort, set, witness } = flags
  const others = [
    flags.standby,
    flags.proxyPort,
    flags.proxyAddress,
    ...Object.values(rememberedOf(flags)),
  ]
  const shaped = [mode, masters, nameservers, slaves, host, basePort, witness, ...others].some(
    (one) => one !== undefined,
  )
  if (shaped || set.length > 0 || flags.secure === true || flags.restart === true) {
    throw new ClusterError(
      'CLUSTER_OPTION_INVALID',
      `${name} starts from its configuration file; cluster-wide options cannot be used with a node name`,
    )
  }
  const processes = allNodes(io, flags)
  const node = findNode(processes, name)
  if (node.state === 'paused' || node.state === 'running') {
    throw new ClusterError('CLUSTER_NODE_STATE', `${node.label} is ${node.state}`)
  }
  await startNodes([node], { attached: false, signal })
  // Wait for the slaves: a message that is sent right after this command should reach them.
  const kin = processes.filter((one) => isKin(one.node, node.node))
  // The NameServers tell which of two masters is the right one.
  const nameServers = processes.filter((one) => one.node.kind === 'namesrv')
  const behind = await slavesInSync([...nameServers, ...kin], signal)
  await io.out.write(`${startedText(node, kin, await clusterStatus(processes))}\n`)
  for (const slave of behind) await io.out.write(`${slave} is not in sync yet\n`)
  return ExitCode.OK
}

/**
 * Tells that a node has started. NameServers refuse a broker as a second master of its name: it then runs, and takes no
 * messages.
 */
function startedText(
  started: NodeProcess,
  kin: readonly NodeProcess[],
  status: ClusterStatus,
): string {
  const { address, label, node } = started
  const isRouted = (one: NodeProcess): boolean =>
    status.nodes.some(
      ({ node: named, role, serves }) =>
        named === one.name && role !== 'SLAVE' && serves.length > 0,
    )
  const isMaster = node.kind === 'broker' && node.brokerRole.endsWith('_MASTER')
  const rival = isMaster && !isRouted(started) ? kin.find(isRouted) : undefined
  if (rival === undefined) return `${label} serves at ${address}`
  return `${label} is running at ${address}, but accepts no messages: ${rival.label} is the master now`
}

/** Whether two nodes belong to the same master. */
function isKin(one: NodeFolder, other: NodeFolder): boolean {
  return one.kind === 'broker' && other.kind === 'broker' && one.brokerName === other.brokerName
}

export async function showStatus(io: CliIo, flags: ClusterFlags & OutputFlags): Promise<number> {
  const processes = allNodes(io, flags)
  return await writeOutput(io, statusTable(await clusterStatus(processes)), flags)
}

export async function showLog(
  io: CliIo,
  name: string,
  flags: ClusterFlags & { readonly lines: number },
): Promise<number> {
  const { node } = await findRunningNode(allNodes(io, flags), name)
  for (const line of lastLines(node.log, flags.lines)) await io.out.write(`${line}\n`)
  return ExitCode.OK
}

export async function stopCluster(
  io: CliIo,
  name: string | null,
  flags: ClusterFlags,
): Promise<number> {
  const all = allNodes(io, flags)
  const processes = name === null ? all : await findRunningNodes(all, name)
  const running = processes.filter(({ pid }) => pid !== null)
  await stopNodes(processes)
  const what = running.map((one) => one.label).join(', ')
  await io.out.write(what === '' ? 'nothing runs\n' : `stopped: ${what}\n`)
  return ExitCode.OK
}

export async function killNode(io: CliIo, name: string, flags: ClusterFlags): Promise<number> {
  const nodes = await findRunningNodes(allNodes(io, flags), name)
  await Promise.all(nodes.map((node) => node.kill()))
  for (const node of nodes) await io.out.write(`${node.label} is killed\n`)
  return ExitCode.OK
}

export async function pauseNode(
  io: CliIo,
  name: string,
  isPaused: boolean,
  flags: ClusterFlags,
): Promise<number> {
  const all = allNodes(io, flags)
  const node = isPaused ? await findRunningNode(all, name) : findNode(all, name)
  node.pause(isPaused)
  await io.out.write(`${node.label} is ${isPaused ? 'paused' : 'resumed'}\n`)
  return ExitCode.OK
}

/** Returns all nodes of the cluster. Throws CLUSTER_FOLDER when there is none in the folder. */
export function allNodes(io: CliIo, { dir }: ClusterFlags): NodeProcess[] {
  const nodes = readNodes(resolve(dir))
  if (nodes.length === 0) {
    throw new ClusterError('CLUSTER_FOLDER', `there is no cluster in ${resolve(dir)}`, {
      hint:
        nearbyClustersHint(io) ??
        'select it with --dir, or create one with `apogee cluster start --mode …`',
    })
  }
  return nodes.map((node) => new NodeProcess(node))
}
