// Node.js accepts only one connection per port in each turn of the event loop. A busy server has long turns, so clients
// would time out in its backlog. While consecutive turns accept connections, this module therefore postpones the tasks of
// `Clock.soon`, which joins those turns into one batch. All listeners and clocks of a thread share this state.

export const BATCH_TURNS_MAX = 8
export const BATCH_MS_MAX = 50
export const RECENT_MS = 200

const postponed: (() => void)[] = []
let hasTurnAccepted = false
/** The number of consecutive turns that have accepted a connection. */
let streak = 0
let batchTurns = 0
let batchStartMs = Number.NEGATIVE_INFINITY

export function noteAccept(): void {
  if (hasTurnAccepted) return
  hasTurnAccepted = true
  if (++streak === 1) setImmediate(endTurn)
  // The first turn of a batch runs the tasks of the previous one, so its time does not count.
  else if (++batchTurns <= 2) batchStartMs = performance.now()
}

/** Runs `task` at the end of this turn, or after the current batch. */
export function afterAccepts(task: () => void): void {
  if (streak > 1) postponed.push(task)
  else setImmediate(task)
}

/** Whether connections have recently waited in a backlog. */
export function hasBacklog(): boolean {
  return performance.now() - batchStartMs < RECENT_MS
}

function endTurn(): void {
  if (hasTurnAccepted) setImmediate(endTurn)
  else streak = 0
  hasTurnAccepted = false
  const isFull = batchTurns >= BATCH_TURNS_MAX || performance.now() - batchStartMs >= BATCH_MS_MAX
  if (streak > 0 && !isFull) return
  batchTurns = 0
  for (const task of postponed.splice(0)) setImmediate(task)
}
