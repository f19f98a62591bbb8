import type { QueueAt } from '@apogee/admin'
import { sleep } from '../../../cli/sleep.ts'
import type { StartedQueue } from './started-queue.ts'

/** How often the route is read. */
const REFRESH_MS = 2_000
/** How soon the route is read after a queue could not be read. */
const REFRESH_SOON_MS = 200

/**
 * Watches the route of a topic for new queues, and for queues that are read from another broker because their master is
 * away or back.
 */
export class RouteWatcher {
  private readonly queues: () => Promise<readonly QueueAt[]>
  private readonly known = new Map<string, StartedQueue>()
  private wake: AbortController = new AbortController()

  /** `queues` reads the route and returns the queues that the command has chosen. */
  constructor(queues: () => Promise<readonly QueueAt[]>) {
    this.queues = queues
  }

  know(source: StartedQueue): void {
    this.known.set(keyOf(source.queue), source)
  }

  /** Reads the route soon, because a queue could not be read and its broker may have changed. */
  soon(): void {
    this.wake.abort()
  }

  /** Watches the route until the signal is aborted. Calls `added` for each new queue. Never rejects. */
  async watch(signal: AbortSignal, added: (queue: QueueAt) => void): Promise<void> {
    while (!signal.aborted) {
      this.wake = new AbortController()
      await sleep(REFRESH_MS, AbortSignal.any([signal, this.wake.signal]))
      if (this.wake.signal.aborted) await sleep(REFRESH_SOON_MS, signal)
      if (signal.aborted) return
      await this.refresh(added)
    }
  }

  private async refresh(added: (queue: QueueAt) => void): Promise<void> {
    let queues: readonly QueueAt[]
    try {
      queues = await this.queues()
    } catch {
      // The topic has no route, or no NameServer answers. Reading goes on with the known queues, and reports an error
      // when it fails.
      return
    }
    for (const queue of queues) {
      const source = this.known.get(keyOf(queue))
      if (source === undefined) added(queue)
      else if (source.queue.address !== queue.address) source.moveTo(queue)
    }
  }
}

function keyOf({ brokerName, queueId }: QueueAt): string {
  return `${brokerName} ${queueId}`
}
