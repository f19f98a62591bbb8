import { type Clock, TimeSlices } from '@apogee/env'
import { ResponseCode } from '@apogee/protocol'
import { type Answer, refuse, success } from '@apogee/remoting'
import type { Role } from '../config/role.ts'

const NAMES_MAX = 10_000
/** Concurrent deletions share their table writes and their NameServer registration. */
const BATCH_MAX = 64
const DELETION_STEPS = 100
export const MASTER_CHANGED: Answer = refuse(
  ResponseCode.SYSTEM_ERROR,
  'the master has changed: repeat the deletion',
)

/** Deletes topics or groups in batches, and stops at the first failure. Repeating the request completes it. */
export async function deleteList(
  { clock, role }: { clock: Clock; role: Role },
  names: readonly string[],
  remove: (name: string) => Answer | Promise<Answer>,
): Promise<Answer> {
  const left = [...new Set(names)]
  if (left.length === 0 || left.length > NAMES_MAX || left.some((name) => name.trim() === ''))
    return refuse(ResponseCode.INVALID_PARAMETER, `specify 1 to ${NAMES_MAX} non-blank names`)
  const slices = new TimeSlices(clock)
  while (left.length > 0) {
    const started: (Answer | Promise<Answer>)[] = []
    for (const name of left.splice(0, BATCH_MAX)) {
      // A deletion looks for related entries in several tables.
      if (slices.isOver(DELETION_STEPS)) await slices.next()
      const answer = role.isMaster ? remove(name) : MASTER_CHANGED
      // An error is reported below, after the rest of the batch has started.
      if (answer instanceof Promise) answer.catch(() => {})
      started.push(answer)
    }
    const answers = await Promise.all(started.map(async (answer) => answer))
    const failure = answers.find(({ code }) => code !== ResponseCode.SUCCESS)
    if (failure !== undefined) return failure
  }
  return success()
}
