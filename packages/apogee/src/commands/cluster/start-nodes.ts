// Starts NameServers, then masters, then slaves, then the proxy. Nodes of one kind start at the same time.
import type { ChildProcess } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { ExitCode } from '../../cli/exit-codes.ts'
import { throwIfInterrupted } from '../../cli/session.ts'
import { ClusterError } from './cluster-error.ts'
import { isAtSecondSite } from './cluster-plan.ts'
import { clusterStatus } from './cluster-status.ts'
import type { NodeProcess } from './node-process.ts'
import { isMaster, START_STAGES, stopNodes } from './stages.ts'

const POLL_MS = 10
/** How long a node with a core of its own may need to serve. Nodes that share a core get this time for each of them. */
const SERVING_LIMIT_MS = 60_000
/**
 * How long a start waits for slaves to be in sync. A slave that has much to copy follows its master, but is not in sync
 * for a long time.
 */
const IN_SYNC_LIMIT_MS = 10_000
const IN_SYNC_POLL_MS = 50
/**
 * How long the slaves wait for the masters to serve. They then start anyway, because a master may need a slave's copy of
 * the log in order to start.
 */
const MASTERS_ALONE_MS = 3000

export interface StartOptions {
  /** Whether the nodes end when this process ends. */
  readonly attached: boolean
  readonly signal: AbortSignal
  /** Called with a text that says what the start waits for, to show it on a terminal. */
  readonly progress?: (text: string) => void
}

/**
 * Starts the nodes that do not run. Resolves to them when all serve. Rejects with CLUSTER_NODE_FAILED or the reason of
 * the signal, after stopping the nodes that it has started.
 */
export async function startNodes(
  processes: readonly NodeProcess[],
  options: StartOptions,
): Promise<NodeProcess[]> {
  const idle = processes.filter(({ pid }) => pid === null)
  const started: NodeProcess[] = []
  let masters: Promise<unknown> = Promise.resolve()
  try {
    for (const isMeant of START_STAGES) {
      const stage = idle.filter(isMeant)
      if (stage.length > 0)
        options.progress?.(`starting ${stage.map(({ label }) => label).join(', ')}`)
      const limitMs = SERVING_LIMIT_MS * Math.ceil(stage.length / availableParallelism())
      const children = stage.map((one) => {
        const child = one.spawn(options.attached)
        started.push(one)
        return serving(one, child, limitMs, options.signal)
      })
      if (isMeant === isMaster) {
        masters = Promise.all(children)
        await Promise.race([masters, sleep(MASTERS_ALONE_MS, null, { ref: false })])
      } else await Promise.all([masters, ...children])
    }
    return started
  } catch (error) {
    await stopNodes(started)
    throw error
  }
}

async function serving(
  one: NodeProcess,
  child: ChildProcess,
  limitMs: number,
  signal: AbortSignal,
): Promise<void> {
  const endMs = performance.now() + limitMs
  let failure: Error | null = null
  child.on('error', (error) => {
    failure = error
  })
  while (!one.isServing) {
    throwIfInterrupted(signal)
    if (failure !== null || child.exitCode !== null || child.signalCode !== null) {
      throw failed(one, failure ?? new Error(one.lastWords()), child.exitCode)
    }
    if (performance.now() > endMs) {
      throw failed(one, new Error(`not ready after ${limitMs / 1000} s`), null)
    }
    await sleep(POLL_MS)
  }
}

function failed(one: NodeProcess, cause: Error, exitCode: number | null): ClusterError {
  const details = { cause, hint: `see its log: ${one.node.log}` }
  const message = `${one.label}: ${cause.message}`
  // When a node ends because of its configuration, this command exits with the same code.
  if (exitCode !== ExitCode.CONFIG) return new ClusterError('CLUSTER_NODE_FAILED', message, details)
  return new ClusterError('CLUSTER_NODE_FAILED', message, { ...details, exitCode: ExitCode.CONFIG })
}

/**
 * Waits until all slaves whose masters run are in sync, for 10 s at most. Returns the names of the slaves that are not.
 */
export async function slavesInSync(
  processes: readonly NodeProcess[],
  signal: AbortSignal,
  progress?: (text: string) => void,
): Promise<string[]> {
  const slaves = processes.filter(
    ({ node }) =>
      node.kind === 'broker' &&
      (node.brokerRole === 'SLAVE' || node.brokerRole === 'DLEDGER' || isAtSecondSite(node)),
  )
  const endMs = performance.now() + IN_SYNC_LIMIT_MS
  let behind = slaves.map(({ label }) => label)
  while (behind.length > 0) {
    throwIfInterrupted(signal)
    const { nodes } = await clusterStatus(processes)
    behind = nodes
      .filter(
        ({ inSync, role, state }) =>
          state === 'running' && (role === 'FOLLOWER' ? inSync !== true : inSync === false),
      )
      .map(({ name }) => name)
    if (behind.length === 0 || performance.now() > endMs) break
    progress?.(`waiting until ${behind.join(', ')} ${behind.length === 1 ? 'is' : 'are'} in sync`)
    await sleep(IN_SYNC_POLL_MS)
  }
  return behind
}
