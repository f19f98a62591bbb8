// The steps that follow damage, and the verdict on what clients and the operator have observed.
import { Breach } from '@apogee/base/testing/breach'
import { CheckTransactionStateRequestHeader, RequestCode } from '@apogee/protocol'
import { handler, success } from '@apogee/remoting'
import type { LostMessages } from '@apogee/store'
import {
  destinationOf,
  type Finding,
  isDirect,
  type Ledger,
  type Sent,
  type StreamKind,
} from './ledger.ts'
import { logFiles, type StoredRecord } from './log-records.ts'
import { Observer } from './observer.ts'
import { Session } from './session.ts'
import type { Member, Report, ReportedDamage, Site } from './site.ts'
import { changedEntries, readTables } from './tables.ts'
import { endTransaction, Workload } from './workload.ts'

export const SCRUB_BYTES_PER_SECOND: number = 10 << 20

/** From the best to the worst. */
export const VERDICTS = [
  'repaired or harmless',
  'detected',
  'silently wrong',
  'silently skipped',
  'spread',
] as const
export type Verdict = (typeof VERDICTS)[number]

/** Parts of the names of the system topics that hold copies of a stream's messages, or records about them. */
const COPIES: Readonly<Partial<Record<StreamKind, readonly string[]>>> = {
  pop: ['REVIVE', '%RETRY%of-pop'],
  retried: ['SCHEDULE'],
  transaction: ['TRANS_HALF'],
}

export class Trial {
  readonly session: Session
  readonly ledger: Ledger
  readonly findings: Finding[] = []
  /** The names of the damaged members. */
  readonly victims: Set<string> = new Set()
  /** The kinds of damage that each member has reported, in any of its starts. */
  readonly reported: Map<string, Set<string>> = new Map()
  /** The losses that any member has reported, by their JSON text. */
  private readonly losses = new Map<string, ReportedDamage>()
  private readonly popped = new Set<string>()
  private master: Member | null = null

  constructor(site: Site, ledger: Ledger) {
    this.session = new Session(site)
    this.ledger = ledger
    const checkBack = handler({
      code: RequestCode.CHECK_TRANSACTION_STATE,
      lane: 'send',
      header: CheckTransactionStateRequestHeader,
      handle: ({ header }) => {
        this.answer(header)
        return success()
      },
    })
    this.session.registry.add(checkBack)
  }

  /** Runs the workload on running members. `between` is called halfway, when all brokers have the first part. */
  async fill(waitMs: number, between: () => Promise<void> | void): Promise<void> {
    const { ledger, session } = this
    await new Workload(session, ledger, await session.leader()).begin()
    await session.untilReplicated()
    await between()
    const master = await session.leader()
    await new Workload(session, ledger, master).finish(waitMs)
    await this.observer(master).readPlain()
    ledger.tables = await readTables(session, ledger, master)
    await session.untilReplicated()
    for (const member of session.brokers) {
      let changes: { text: string }[] = []
      const isCopied = async (): Promise<boolean> => {
        changes = changedEntries(ledger.tables, await readTables(session, ledger, member))
        return changes.length === 0
      }
      if (!(await session.comesTrue(isCopied)))
        throw new Breach(`${member.name} does not copy the tables: ${changes[0]!.text}`)
    }
  }

  async start(): Promise<void> {
    await Promise.all(this.session.site.members.map((member) => member.start()))
  }

  async stop(): Promise<void> {
    await this.collectReports()
    const { members } = this.session.site
    // A master stops first, so that its slave has all of its log.
    const isFirst = ({ isMaster }: Member): boolean => isMaster && !this.session.isRaft
    for (const member of members.filter(isFirst)) await member.stop()
    await Promise.all(members.map((member) => member.stop()))
  }

  /** Lets each broker lead, the damaged ones first, and checks what it serves. */
  async leadInTurn(): Promise<void> {
    const { brokers } = this.session
    const isVictim = ({ name }: Member): boolean => this.victims.has(name)
    for (const member of [...brokers.filter(isVictim), ...brokers.filter((one) => !isVictim(one))])
      await this.lead(member)
  }

  lead(member: Member): Promise<void> {
    return this.attempt(member, async () => {
      const { session } = this
      if (session.isRaft) await session.configure('preferredLeaderId', member.name)
      else if (!member.isMaster) {
        await session.untilReplicated()
        await this.stop()
        for (const one of session.site.members) one.isMaster = one === member
        await this.start()
      }
      this.master = await session.leader([member])
      await this.observer(member).checkAll()
      await this.collectReports()
    })
  }

  /** Turns the scrub on, and waits until every broker has made a whole pass and has no repair in progress. */
  async scrub(): Promise<void> {
    const { session } = this
    await this.eachBroker(async (member) => {
      await session.configure('scrubBytesPerSecond', SCRUB_BYTES_PER_SECOND, [member])
      const ends = new Set<number>()
      let open: readonly ReportedDamage[] = []
      // The first end is that of an earlier pass, and the second pass may have begun before the damage.
      const isDone = async (): Promise<boolean> => {
        const report = await this.reportOf(member)
        if (report === null) return member.refusal !== null
        ends.add(report.lastPassMs)
        open = report.open
        return ends.size > 2 && open.every(({ isLost }) => isLost)
      }
      if (await session.comesTrue(isDone)) return
      if (ends.size <= 2) throw new Breach('the scrub does not finish')
      const text = `the repair does not finish: ${JSON.stringify(open)}`
      this.findings.push({ kind: 'unrepaired', member: member.name, text })
    })
  }

  checkKeys(): Promise<void> {
    return this.eachBroker(async (member) => {
      await this.session.untilReplicated()
      await this.observer(member).checkKeys()
    })
  }

  /** Checks that the log files of every broker have these records, which were stored before the damage. */
  checkLogs(intact: readonly StoredRecord[]): void {
    for (const { files, name: member } of this.session.brokers) {
      const stored = new Map(logFiles(files).map((path) => [path, files.read(path)]))
      for (const { bytes, logOffset, path, position } of intact) {
        if (
          stored
            .get(path)
            ?.subarray(position, position + bytes.length)
            .equals(bytes)
        )
          continue
        const topic = this.ledger.sent.find(({ name }) => bytes.includes(`${name} body`))?.topic
        const text = `the record at ${logOffset} is damaged or missing after the scrub`
        this.findings.push({ kind: 'unrepaired', member, topic, text })
      }
    }
  }

  /** Checks that no undamaged member has reported damage, and that a message that is named as lost is missing. */
  async checkAlarms(): Promise<void> {
    const { findings, ledger } = this
    const direct = new Set(ledger.streams.filter(isDirect).map(({ topic }) => topic))
    for (const member of this.session.brokers) {
      const named = (await this.reportOf(member))?.open.flatMap(({ messages }) => messages) ?? []
      for (const message of ledger.sent) {
        const { delivery, name, topic } = message
        if (delivery === 'never' || !direct.has(topic) || !covers(named, message)) continue
        if (findings.some((one) => one.topic === topic && (one.message ?? message) === message))
          continue
        const text = `${name} is named as lost, but is delivered`
        findings.push({ kind: 'alarm', member: member.name, topic, text })
      }
    }
    for (const [member, kinds] of this.reported) {
      if (this.victims.has(member) || kinds.size === 0) continue
      const text = `an undamaged member reports damage: ${[...kinds].join(', ')}`
      this.findings.push({ kind: 'alarm', member, text })
    }
  }

  async collectReports(): Promise<void> {
    await Promise.all(this.session.brokers.map((member) => this.reportOf(member)))
  }

  /** Whether a broker has told the operator the cause of a finding. A changed message has no excuse. */
  isReported({ kind, member, message }: Finding): boolean {
    if (kind === 'changed' || kind === 'alarm') return false
    const kinds = this.reported.get(member) ?? new Set()
    if (kinds.has('table') || (kind === 'unrepaired' && kinds.size > 0)) return true
    if (message !== undefined) return this.isNamed(message)
    // A lost acknowledgment causes a redelivery.
    return kind === 'state' && this.namesTopic(/REVIVE/)
  }

  /** Returns the worst outcome among the findings. */
  verdictOf(findings: readonly Finding[]): Verdict {
    const { members } = this.session.site
    const refusals = members.flatMap(({ refusal }) => refusal ?? [])
    const isHealthy = (name: string): boolean => this.victims.size > 0 && !this.victims.has(name)
    if (members.some(({ name, refusal }) => refusal !== null && isHealthy(name))) return 'spread'
    if (findings.some(({ member }) => isHealthy(member))) return 'spread'
    const silent = findings.filter((one) => !this.isReported(one))
    if (silent.some(({ kind }) => kind !== 'missing' && kind !== 'stuck')) return 'silently wrong'
    if (silent.length > 0 || refusals.some(({ code }) => code === null)) return 'silently skipped'
    return findings.length + refusals.length > 0 ? 'detected' : 'repaired or harmless'
  }

  private isNamed(message: Sent): boolean {
    const { logOffset, topic } = message
    const stream = this.ledger.streams.find((one) => one.topic === topic)!
    const losses = [...this.losses.values()]
    const isInLog = ({ from = 0, kind, to = 0 }: ReportedDamage): boolean =>
      (kind === 'record' || kind === 'log_file') && from <= logOffset && logOffset < to
    if (isDirect(stream)) return losses.some((one) => covers(one.messages, message))
    if (losses.some(isInLog)) return true
    // Clients do not learn the positions of the copies that the broker makes.
    const copies = COPIES[stream.kind] ?? []
    return this.namesTopic(new RegExp([`^${destinationOf(stream)}$`, ...copies].join('|')))
  }

  private namesTopic(pattern: RegExp): boolean {
    return [...this.losses.values()].some(({ messages }) =>
      messages.some(({ topic }) => pattern.test(topic)),
    )
  }

  private async reportOf(member: Member): Promise<Report | null> {
    const report = await member.report()
    if (report === null) return null
    const kinds = this.reported.get(member.name) ?? new Set()
    this.reported.set(member.name, kinds)
    for (const kind of report.kinds) kinds.add(kind)
    for (const one of report.open) if (one.isLost) this.losses.set(JSON.stringify(one), one)
    return report
  }

  private observer(member: Member): Observer {
    const { findings, ledger, popped, session } = this
    const areGivenUp = async (messages: readonly Sent[]): Promise<boolean> => {
      await this.reportOf(member)
      const isKnown = (one: Sent): boolean => findings.some(({ message }) => message === one)
      return messages.every((one) => isKnown(one) || this.isNamed(one))
    }
    return new Observer({ session, ledger, findings, popped, areGivenUp }, member)
  }

  private answer(header: CheckTransactionStateRequestHeader): void {
    const message = this.ledger.sent.find(({ name }) => name === header.msgId)
    if (message === undefined || this.master === null) return
    const { commitLogOffset: logOffset, tranStateTableOffset: queueOffset } = header
    const request = endTransaction({ ...message, logOffset, queueOffset })
    // The broker asks again if the answer is lost.
    void Promise.allSettled([this.session.client.oneway(this.master.address, request)])
  }

  private async eachBroker(step: (member: Member) => Promise<void>): Promise<void> {
    await Promise.all(this.session.brokers.map((one) => this.attempt(one, () => step(one))))
  }

  /** Turns the failure of a step into a finding, unless the member has refused to start, which counts by itself. */
  private async attempt(member: Member, step: () => Promise<void>): Promise<void> {
    try {
      await step()
    } catch (error) {
      if (!(error instanceof Breach)) throw error
      if (member.refusal === null)
        this.findings.push({ kind: 'stuck', member: member.name, text: error.message })
    }
  }
}

function covers(lost: readonly LostMessages[], { queueOffset, topic }: Sent): boolean {
  return lost.some((one) => one.topic === topic && one.from <= queueOffset && queueOffset < one.to)
}
