import type { LostMessages, OpenDamage } from '@apogee/store'

/**
 * Returns a function that counts the messages that retention has deleted, among some before the beginning of a queue.
 * The others were in damaged or missing files. `logStart` is the first offset of the commit log.
 */
export function expiredCounter(
  open: readonly OpenDamage[],
  logStart: number,
): (gone: LostMessages) => number {
  const isUnattributed = ({ from = 0, kind, messages }: OpenDamage): boolean =>
    kind === 'log_file' && from < logStart && messages.length === 0
  // Any of the messages may have been in that file.
  if (open.some(isUnattributed)) return () => 0
  const keyOf = ({ queueId, topic }: LostMessages): string => `${queueId} ${topic}`
  const ranges = open.flatMap(({ messages }) => messages).sort((a, b) => a.from - b.from)
  const lost = Map.groupBy(ranges, keyOf)
  return (gone) => {
    let count = 0
    let next = gone.from
    for (const { from, to } of lost.get(keyOf(gone)) ?? []) {
      count += Math.max(0, Math.min(from, gone.to) - next)
      next = Math.max(next, to)
    }
    return count + Math.max(0, gone.to - next)
  }
}
