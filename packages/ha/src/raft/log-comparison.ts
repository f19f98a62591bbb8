import type { TermStart } from '@apogee/raft'
import type { LogReplication } from '@apogee/store'
import { type LogRecord, LogRecords, PRINT_SIZE } from './log-records.ts'
import { areDiverged, forkOf, hasPartAlone, type LogSummary, summaryOf } from './log-summary.ts'
import { PreRaftLog } from './pre-raft-log.ts'

/** The part of a greeting that says something about the log. */
export interface LogGreeting {
  /** For nodes of earlier versions, which compare nothing else. See PreRaftLog. */
  readonly old?: LogRecord | undefined
  /** Absent in greetings of earlier versions. */
  readonly log?: LogSummary | undefined
  /** In the answer to a greeting: the last record in front of the place at which the shorter of both logs ends. */
  readonly atEnd?: LogRecord | undefined
  /** In the answer to a greeting: the record before `atEnd`, which is compared when `atEnd` may be damaged. */
  readonly beforeEnd?: LogRecord | undefined
  /** In the answer to a greeting: the last record in front of the place at which the logs part (`forkOf`). */
  readonly atFork?: LogRecord | undefined
}

interface ComparedLog {
  readonly replication: LogReplication
  readonly terms: () => readonly TermStart[]
  /** End of the part that `terms` describes. */
  readonly end: () => number
}

/**
 * Tells whether the logs of two nodes can belong to one group. Terms alone do not tell, since they say nothing about
 * the time before the group, or about a broker that ran without it. So the nodes also compare records: a record has its
 * own offset and time, and two logs with the same record at the same place are the same below it, too.
 */
export class LogComparison {
  private readonly log: ComparedLog
  private readonly records: LogRecords
  private readonly old: PreRaftLog

  constructor(log: ComparedLog) {
    this.log = log
    const termBelow = (offset: number): number =>
      log.terms().findLast(({ from }) => from < offset)?.term ?? 0
    this.records = new LogRecords(log.replication, termBelow)
    this.old = new PreRaftLog(log.replication, this.records, log.terms)
  }

  /** Must be called before the first greeting. */
  load(): Promise<void> {
    return this.old.load()
  }

  get summary(): LogSummary {
    const { end, replication, terms } = this.log
    return summaryOf(terms(), replication.minOffset, Math.min(end(), replication.written))
  }

  /** Returns what this node says about its log when it connects to another one. */
  get greeting(): LogGreeting {
    return { old: this.old.newest, log: this.summary }
  }

  /**
   * Completes this node's greeting with records that the other node, which has sent `hello`, can compare with its own.
   * Resolves to null when that node's log is another one. Only the logs of earlier versions are compared here.
   */
  async answer(own: LogGreeting, hello: LogGreeting): Promise<LogGreeting | null> {
    if (hello.log === undefined || own.log === undefined) {
      return (await this.differsFromLegacy(own, hello)) ? null : {}
    }
    const end = Math.min(own.log.end, hello.log.end)
    const fork = forkOf(own.log, hello.log)
    const min = Math.max(own.log.min, hello.log.min)
    const atEnd = await this.records.before(end, min)
    if (atEnd === undefined) return {}
    const beforeEnd = await this.records.before(atEnd.offset + PRINT_SIZE - 1, min)
    if (fork === null || fork >= end) return { atEnd, beforeEnd }
    return { atEnd, beforeEnd, atFork: await this.records.before(fork, min) }
  }

  /** Whether the other node, which has answered `hello` with `welcome`, has another log. */
  async differs(hello: LogGreeting, welcome: LogGreeting): Promise<boolean> {
    if (hello.log === undefined || welcome.log === undefined) {
      return this.differsFromLegacy(hello, welcome)
    }
    const atEnd = await this.isSameAtEnd(welcome)
    const atFork = await this.records.has(welcome.atFork)
    return areDiverged(hello.log, welcome.log, { atEnd, atFork })
  }

  /** Whether both logs are the same where the shorter one ends; null: there are no records to compare. */
  async isSameAtEnd({ atEnd, beforeEnd }: LogGreeting): Promise<boolean | null> {
    const { records } = this
    const isSame = await records.has(atEnd)
    if (isSame !== false || (await records.has(beforeEnd)) !== true) return isSame
    return records.isDamage(atEnd!)
  }

  /**
   * Whether this log differs from that of a node of an earlier version. Such a node cannot prove that it has a part that
   * was stored without the group.
   */
  private async differsFromLegacy(own: LogGreeting, other: LogGreeting): Promise<boolean> {
    return (own.log !== undefined && hasPartAlone(own.log)) || this.old.differs(other.old)
  }
}
