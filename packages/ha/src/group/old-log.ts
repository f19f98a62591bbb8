import { shellWord } from '@apogee/base'
import type { Refusal, TermStart } from '@apogee/raft'
import type { LogReplication } from '@apogee/store'
import type { NodeGreeting } from './greeting.ts'
import { type LogRecord, type LogRecords, PRINT_SIZE } from './log-records.ts'
import { isApart, lastPlaceOf } from './log-summary.ts'

/**
 * The part of a node's log that is older than the group, from the time when the store was a master's or a slave's.
 * Nodes of earlier versions compare one record of this part when they connect. See LogComparison for the others.
 */
export class OldLog {
  /** The first record of the newest file that has such a part; undefined: there is none. */
  newest: LogRecord | undefined
  private readonly log: LogReplication
  private readonly records: LogRecords
  private readonly terms: () => readonly TermStart[]

  constructor(log: LogReplication, records: LogRecords, terms: () => readonly TermStart[]) {
    this.log = log
    this.records = records
    this.terms = terms
  }

  /** Finds `newest`. */
  async look(): Promise<void> {
    const { fileSize, minOffset } = this.log
    const last = this.end - PRINT_SIZE
    if (last < minOffset) return
    this.newest = (await this.records.at(last - (last % fileSize))) ?? undefined
  }

  /** Whether another node's old log, of which `record` is the `newest`, differs from this one. */
  async isOther(record: LogRecord | undefined): Promise<boolean> {
    if (record === undefined || record.offset + PRINT_SIZE > this.end) return false
    return (await this.records.has(record)) === false
  }

  /** End of the old part: the offset at which the group's first term begins. */
  private get end(): number {
    return this.terms()[0]?.from ?? this.log.appended
  }
}

export const OTHER_LOG = {
  code: 'RAFT_LOG_DIFFERS',
  message:
    'it has other messages than this broker: only copies of one log can form a group. Keep the store of one broker, start it first, and give the others an empty store folder',
} as const

/** Says what each of two logs has that are no copies of each other, and which store to keep. */
export function otherLog(own: NodeGreeting, other: NodeGreeting): Refusal {
  const sides = `${logText(own)}, and ${logText(other)}`
  const [led, apart] = own.isLed === true ? [own, other] : [other, own]
  const keep = (id: string): string =>
    `\`apogee broker resolve-divergence -b ${shellWord(own.name ?? own.group)} --keep ${id}\``
  const advice =
    led.isLed === true && apart.isLed !== true
      ? `Clients use the log of ${led.id}, so keep that one with ${keep(led.id)}, which moves the log of ${apart.id} to diverged/. If you need those messages, first start ${apart.id} alone, with a brokerName of its own, and consume them`
      : `Keep the store whose messages you need, with ${keep(own.id)} or \`--keep ${other.id}\`, or by giving the other brokers an empty store folder`
  const message = `${own.id} and ${other.id} have different messages, and only copies of one log can form a group: ${sides}. ${advice}`
  return { code: OTHER_LOG.code, message }
}

function logText({ id, log, replicaSet }: NodeGreeting): string {
  if (log === undefined) return `${id} runs a version that does not describe its log`
  const { term } = lastPlaceOf(log)
  const origin = isApart(log) ? 'was stored without a group' : `is of term ${term}`
  const set = replicaSet === undefined ? '' : ` of replica set ${replicaSet}`
  return `${id} has the offsets ${log.min} to ${log.end}${set}, whose end ${origin}`
}
