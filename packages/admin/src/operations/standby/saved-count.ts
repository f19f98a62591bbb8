// Counts the messages that await `standby resend`, for `doctor` and `standby status`.
import { OPEN_TAILS_KEY } from '@apogee/protocol'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { type Problem, problemOf } from '../answers.ts'
import { ClusterOperations } from '../cluster-operations.ts'
import { runtimeNumber } from '../runtime-values.ts'
import { SavedLog } from './saved-log.ts'
import { kindOf } from './saved-records.ts'
import type { SiteBroker } from './sites.ts'

const RECORDS_MAX = 2000

export interface SavedCount {
  readonly messages: number
  /** Whether there may be more, because the saved log is damaged or too long to search here. */
  readonly isPartial: boolean
  readonly problems: readonly Problem[]
}

/** `brokers` are those of one name at this site. Their connected standbys are asked too. */
export async function countSaved(
  transport: AdminTransport,
  name: string,
  brokers: readonly SiteBroker[],
): Promise<SavedCount> {
  const standbys = brokers.flatMap(({ site }) =>
    (site?.standbys ?? []).filter(({ isConnected }) => isConnected),
  )
  const brief = transport.sparing(transport.timeoutMs)
  // The other site need not be reachable from here.
  brief.scope = null
  const remote = await new ClusterOperations(brief).withRuntimes(
    standbys.map(({ address }) => ({ ...brokers[0]!, address })),
  )
  const all = [...brokers, ...remote.results].filter(({ runtime }) => runtime !== null)
  // Only a Super user may read the files, and routine refusals would raise an alert.
  const isNeeded = all.some(({ runtime }) => runtimeNumber(runtime, OPEN_TAILS_KEY))
  const log = await SavedLog.open(brief, name, isNeeded ? all.map(({ address }) => address) : [])
  const problems = [...log.problems, ...remote.problems]
  let [records, messages] = [0, 0]
  try {
    for await (const record of log.records()) {
      if (++records > RECORDS_MAX) break
      const kind = kindOf(record)
      if (kind !== 'system' && kind !== 'copy') messages++
    }
  } catch (error) {
    problems.push(problemOf(name, error))
  }
  return { messages, isPartial: records > RECORDS_MAX || log.damage.size > 0, problems }
}

export function mayHaveSaved({ runtime, site }: SiteBroker): boolean {
  return site !== null || Boolean(runtimeNumber(runtime, OPEN_TAILS_KEY))
}
