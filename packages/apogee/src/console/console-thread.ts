import { Worker } from 'node:worker_threads'
import type { Logger } from '@apogee/base'
import { usableMemoryBytes } from '../config/place-defaults.ts'
import { consoleWorkerUrl } from '../own-package.ts'
import type { ConsoleSetup, FromWorker, ToWorker, WorkerAnswer } from './worker-messages.ts'

/** The heap of the thread gets at most this part of the memory. A thread that needs more ends, and its server does not. */
const MEMORY_SHARE = 0.25
const HEAP_MB_MAX = 1024
const YOUNG_MB = 8

/** The thread in which the console runs, so that decoding, searching and compressing do not delay the server's requests. */
export class ConsoleThread {
  hasEnded = false
  private readonly worker: Worker
  private readonly waiting = new Map<number, (answer: WorkerAnswer | null) => void>()

  constructor(setup: ConsoleSetup, log: Logger) {
    const maxOldGenerationSizeMb = Math.min(
      HEAP_MB_MAX,
      (usableMemoryBytes() * MEMORY_SHARE) / 2 ** 20,
    )
    this.worker = new Worker(consoleWorkerUrl(), {
      name: 'apogee-console',
      workerData: setup,
      resourceLimits: { maxOldGenerationSizeMb, maxYoungGenerationSizeMb: YOUNG_MB },
    })
    const failed = (err: unknown): void =>
      log.error(
        { event: 'console_failed', err },
        'The console has failed; the server is not affected',
      )
    this.worker.on('error', failed)
    this.worker.on('message', (message: FromWorker) => {
      if ('bug' in message) failed(message.bug)
      else this.answer(message.id, message)
    })
    this.worker.once('exit', () => {
      this.hasEnded = true
      for (const id of this.waiting.keys()) this.answer(id, null)
    })
    this.worker.unref()
  }

  /** Resolves to null when the thread has ended. */
  ask(message: Exclude<ToWorker, { kind: 'abort' | 'setup' }>): Promise<WorkerAnswer | null> {
    if (this.hasEnded) return Promise.resolve(null)
    return new Promise((resolve) => {
      this.waiting.set(message.id, resolve)
      this.worker.postMessage(message)
    })
  }

  /** The answer still comes, so that a request counts as in flight until its work has ended. */
  abort(id: number): void {
    this.worker.postMessage({ id, kind: 'abort' } satisfies ToWorker)
  }

  renewSetup(setup: ConsoleSetup): void {
    this.worker.postMessage({ kind: 'setup', setup } satisfies ToWorker)
  }

  async stop(): Promise<void> {
    this.hasEnded = true
    await this.worker.terminate()
  }

  private answer(id: number, answer: WorkerAnswer | null): void {
    this.waiting.get(id)?.(answer)
    this.waiting.delete(id)
  }
}
