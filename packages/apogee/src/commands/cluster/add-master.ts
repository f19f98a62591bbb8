// Runs `apogee cluster add-master`. Every step can be repeated, and options.json records an unfinished run.
import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type Admin,
  AdminError,
  AdminErrorCode,
  type Extension,
  extendToMaster,
} from '@apogee/admin'
import { confirmDamage, isConfirmed } from '../../cli/confirm.ts'
import { ExitCode } from '../../cli/exit-codes.ts'
import type { CliIo } from '../../cli/io.ts'
import { ProgressLine } from '../../cli/output/progress-line.ts'
import { throwIfInterrupted } from '../../cli/session.ts'
import { allNodes } from './cluster-actions.ts'
import { clusterAdmin } from './cluster-admin.ts'
import { ClusterError } from './cluster-error.ts'
import type { AddMasterFlags } from './cluster-flags.ts'
import { type AddedMaster, readOptions, saveOptions } from './cluster-options.ts'
import { isAtSecondSite } from './cluster-plan.ts'
import { chooseMaster, writeMaster } from './master-files.ts'
import type { NodeProcess } from './node-process.ts'
import { stopNodes } from './stages.ts'
import { type StartOptions, slavesInSync, startNodes } from './start-nodes.ts'

/** How long the copy is retried while brokers register, elect leaders and synchronize users. */
const COPY_LIMIT_MS = 60_000
const RETRY_MS = 200
const REQUEST_TIMEOUT_MS = 10_000
const NAMES_SHOWN = 10
const REMAPPING =
  'This remaps the keys of ordered messages, so new messages can overtake older ones with the same key.'

/** Adds a master and its replicas, or finishes an interrupted addition. A stopped cluster is stopped again afterward. */
export async function addMaster(
  io: CliIo,
  name: string | undefined,
  flags: AddMasterFlags,
  signal: AbortSignal,
): Promise<number> {
  const dir = resolve(flags.dir)
  const before = allNodes(io, flags)
  const unfinished = readOptions(dir).addedMasters?.find(({ isComplete }) => !isComplete)
  if (name !== undefined && name !== unfinished?.brokerName) {
    if (nodesOf(before, name).length > 0) {
      await io.out.write(`${name} is already a master of the cluster\n`)
      return ExitCode.OK
    }
    if (unfinished !== undefined) throw unfinishedError(unfinished, 'was interrupted')
  }
  if (before.some(isAtSecondSite))
    throw new ClusterError(
      'CLUSTER_OPTION_INVALID',
      'add-master does not support a cluster with --standby',
      { hint: 'create a new cluster with --masters' },
    )
  checkOwner(before)
  const nodes = before.map(({ node }) => node)
  const master = unfinished ?? (await chooseMaster(dir, nodes, name))
  const old = before.filter((one) => !nodesOf(before, master.brokerName).includes(one))
  const isStopped = old.every(({ pid }) => pid === null)
  if (!isStopped) checkRunning(old)
  const warning = `Topics will get queues on ${master.brokerName}. ${REMAPPING}`
  if (isConfirmed(io, flags)) await io.err.write(`${warning}\n`)
  else await confirmDamage(io, warning)

  record(dir, master)
  const skipped = writeMaster(dir, nodes, master)
  const servers = allNodes(io, flags).filter(({ node }) => node.kind !== 'proxy')
  const line = new ProgressLine(io.err)
  const options = { attached: isStopped, signal, progress: (text: string) => line.show(text) }
  const extension = await startAndCopy(servers, master, options).finally(() => line.clear())
  record(dir, { ...master, isComplete: true })
  const lines = report(nodesOf(servers, master.brokerName), extension, skipped)
  if (isStopped) lines.push('The cluster is stopped, as it was before.')
  await io.out.write(`${lines.join('\n')}\n`)
  return ExitCode.OK
}

function nodesOf(processes: readonly NodeProcess[], brokerName: string): NodeProcess[] {
  return processes.filter(({ node }) => node.kind === 'broker' && node.brokerName === brokerName)
}

function record(dir: string, master: AddedMaster): void {
  const { addedMasters = [] } = readOptions(dir)
  const others = addedMasters.filter(({ brokerName }) => brokerName !== master.brokerName)
  saveOptions(dir, { addedMasters: [...others, master] })
}

/** Files that root creates with `sudo` would be unreadable for the user that runs the cluster. */
function checkOwner([first]: readonly NodeProcess[]): void {
  const { uid } = statSync(first!.node.conf)
  if (uid === (process.geteuid?.() ?? uid)) return
  throw new ClusterError('CLUSTER_FOLDER', `the cluster belongs to the user with ID ${uid}`, {
    hint: 'run the command as that user',
  })
}

/** Nodes that an operator has stopped stay stopped, but the copy needs a NameServer and every master. */
function checkRunning(processes: readonly NodeProcess[]): void {
  const running = processes.filter(({ state }) => state === 'running').map(({ node }) => node)
  if (!running.some(({ kind }) => kind === 'namesrv')) {
    throw new ClusterError('CLUSTER_NODE_STATE', 'no NameServer is running, but other nodes are', {
      hint: 'start or stop the whole cluster first',
    })
  }
  const served = new Set(
    running.flatMap((node) =>
      node.kind === 'broker' && node.brokerRole !== 'SLAVE' ? node.brokerName : [],
    ),
  )
  for (const { node } of processes) {
    if (node.kind !== 'broker' || served.has(node.brokerName)) continue
    throw new ClusterError('CLUSTER_NODE_STATE', `${node.brokerName} has no running master`, {
      hint: 'start it first; if it is retired, move its directories out of the cluster directory',
    })
  }
}

async function startAndCopy(
  servers: readonly NodeProcess[],
  master: AddedMaster,
  options: StartOptions,
): Promise<Extension> {
  const { attached, progress, signal } = options
  const added = nodesOf(servers, master.brokerName)
  try {
    await startNodes(attached ? servers : added, options)
    const nameservers = servers.filter(({ node }) => node.kind === 'namesrv')
    await slavesInSync([...nameservers, ...added], signal, progress)
    progress?.('copying topics and groups')
    await using admin = await clusterAdmin(servers, REQUEST_TIMEOUT_MS)
    return await copyWhenReady(admin, servers, master, signal)
  } finally {
    if (attached) await stopNodes(servers)
  }
}

async function copyWhenReady(
  admin: Admin,
  servers: readonly NodeProcess[],
  master: AddedMaster,
  signal: AbortSignal,
): Promise<Extension> {
  const names = new Set(
    servers.flatMap(({ node, pid }) =>
      node.kind === 'broker' && pid !== null ? node.brokerName : [],
    ),
  )
  const endMs = performance.now() + COPY_LIMIT_MS
  for (;;) {
    throwIfInterrupted(signal)
    try {
      // A NameServer may not know yet that it should expect these brokers.
      for (const name of names) await admin.cluster.master(name)
      return await extendToMaster(admin, master.brokerName)
    } catch (cause) {
      if (!(cause instanceof AdminError)) throw cause
      const mayPass = cause.retriable || cause.code === AdminErrorCode.BROKER_NOT_FOUND
      if (!mayPass || performance.now() > endMs) {
        throw unfinishedError(master, `is incomplete: ${cause.message}`, cause)
      }
    }
    await sleep(RETRY_MS)
  }
}

function unfinishedError({ brokerName }: AddedMaster, text: string, cause?: Error): ClusterError {
  return new ClusterError('CLUSTER_MASTER_INCOMPLETE', `the addition of ${brokerName} ${text}`, {
    cause,
    hint: `finish it with \`apogee cluster add-master ${brokerName}\``,
  })
}

function report(
  added: readonly NodeProcess[],
  { groups, placedTopics, topics }: Extension,
  skipped: readonly string[],
): string[] {
  const lines = [
    `Added ${added.map(({ address, label }) => `${label} at ${address}`).join(', ')}.`,
    `Topics copied: ${topics.length}. Groups copied: ${groups.length}.`,
  ]
  if (placedTopics.length > 0) {
    const more = placedTopics.length - NAMES_SHOWN
    const names = `${placedTopics.slice(0, NAMES_SHOWN).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
    lines.push(`Topics not copied, because they are placed on specific brokers: ${names}.`)
  }
  if (skipped.length > 0) {
    lines.push(`Settings not copied, because they describe one broker: ${skipped.join(', ')}.`)
  }
  return lines
}
