// queueMicrotask and process.nextTick create an async resource for each task. A promise reaction does not.
import { RingQueue } from '@apogee/base'

const RESOLVED = Promise.resolve()
const tasks = new RingQueue<() => void>()

/** Runs `task` as a microtask. */
export function atEndOfEvent(task: () => void): void {
  tasks.push(task)
  void RESOLVED.then(runNext)
}

function runNext(): void {
  try {
    tasks.shift()!()
  } catch (error) {
    // A bug must be an uncaught exception, because a process may ignore unhandled rejections.
    queueMicrotask(() => {
      throw error
    })
  }
}
