// Watches the nodes of a cluster while its command runs in the foreground.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Logger } from '@apogee/base'
import type { ProcessLog } from '../../process/logging.ts'
import { readNodes } from './node-folders.ts'
import { NodeProcess } from './node-process.ts'

const WATCH_MS = 500
/**
 * How long a node must be `killed` before it is restarted. The delay slows down a node that fails at each start. It also
 * spares a node that another command stops, which is `killed` until that command has removed its pid file.
 */
const RESTART_DELAY_MS = 1000

export interface WatchOptions {
  readonly dir: string
  /** Whether a node that has ended without being stopped is started again. */
  readonly restarts: boolean
  readonly signal: AbortSignal
  readonly output: ProcessLog
}

/**
 * Logs each change in the state of a node. Resolves when the signal is aborted, or when another command has stopped all
 * nodes. Nodes that other commands add to the folder are appended to `processes`, so that they stop with the others.
 */
export async function watchNodes(
  processes: NodeProcess[],
  { dir, output, restarts, signal }: WatchOptions,
): Promise<void> {
  const watched = processes.map((one) => ({ one, state: one.state, sinceMs: performance.now() }))
  while (!signal.aborted) {
    await sleep(WATCH_MS, undefined, { signal }).catch(() => undefined)
    for (const one of addedNodes(dir, processes, output.of())) {
      processes.push(one)
      watched.push({ one, state: 'stopped', sinceMs: performance.now() })
    }
    if (signal.aborted) return
    for (const seen of watched) {
      const { label, state } = seen.one
      const nowMs = performance.now()
      if (state !== seen.state) {
        output.of(label).info({ event: 'node_state', state }, `The node process is now ${state}`)
        seen.state = state
        seen.sinceMs = nowMs
      } else if (restarts && state === 'killed' && nowMs - seen.sinceMs >= RESTART_DELAY_MS) {
        restart(seen.one, output.of(label))
        seen.sinceMs = nowMs
      }
    }
    if (watched.every(({ state }) => state === 'stopped')) return
  }
}

function addedNodes(dir: string, known: readonly NodeProcess[], log: Logger): NodeProcess[] {
  try {
    const names = new Set(known.map(({ name }) => name))
    return readNodes(dir, names).map((node) => new NodeProcess(node))
  } catch (err) {
    // Somebody may be editing the file. It must not end the nodes that are running.
    log.debug(
      { event: 'node_unreadable', err },
      'The configuration of a new node cannot be read yet',
    )
    return []
  }
}

/** Starts a node, and does not wait until it serves. A node that fails is `killed` again, and gets another restart. */
function restart(one: NodeProcess, log: Logger): void {
  const failed = (err: unknown): void =>
    log.error(
      { event: 'node_restart_failed', err },
      'The node process could not be started; retrying',
    )
  log.warn(
    { event: 'node_restarting', logFile: one.node.log },
    'The node exited unexpectedly and is being restarted',
  )
  try {
    one.spawn(true).on('error', failed)
  } catch (error) {
    failed(error)
  }
}
