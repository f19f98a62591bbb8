// Fills a store, runs the broker while an operator has replaced some of its entries, puts them back, and reads everything.
import { Breach } from '@apogee/base/testing/breach'
import { sleep } from '@apogee/env'
import { type Finding, type Ledger, type Sent, STREAM_KINDS } from '../../sim/damage/ledger.ts'
import { Observer } from '../../sim/damage/observer.ts'
import { USER } from '../../sim/damage/session.ts'
import type { Member, Site } from '../../sim/damage/site.ts'
import { changedEntries, readTables } from '../../sim/damage/tables.ts'
import { Trial } from '../../sim/damage/trial.ts'
import { COMMITTER, FILLER, Workload } from '../../sim/damage/workload.ts'
import {
  type Action,
  EDIT,
  NEWEST_LOG_FILE,
  OLDEST_LOG_FILE,
  type Operator,
} from './operator-actions.ts'

/** Brokers save their tables and move their checkpoints within this time. */
const SAVED_MS = 2500
const PLAIN = { topic: 'plain', kind: 'plain' } as const
/** The entries from which a broker knows where a missing log and its queues have ended. */
const WITNESSES = ['consumequeue', 'checkpoint', 'apogee.checkpoint', 'apogee.queues', 'lock']

export interface Sequence {
  readonly actions: readonly Action[]
  /** Whether the broker is killed instead of stopped, before the actions and before they are undone. */
  readonly kills: readonly [boolean, boolean]
  /** Whether a producer sends to the broker in between. */
  readonly sends: boolean
  /** The delay of the waiting messages. They should become due after the entries are back. */
  readonly waitMs: number
}

export interface OperatedSite extends Site {
  /** Works on the store of `victim`. */
  readonly operator: Operator
  readonly victim: Member & { refusal: Member['refusal'] }
  readonly kill: () => Promise<void> | void
  /** Runs another broker on the store in between, instead of the victim. */
  readonly runOther?: () => Promise<void>
}

export class OperatorSequence {
  readonly trial: Trial
  private readonly site: OperatedSite
  private readonly sequence: Sequence

  constructor(site: OperatedSite, sequence: Sequence) {
    const streams = [FILLER, ...STREAM_KINDS.map((kind) => ({ topic: kind, kind }))]
    this.trial = new Trial(site, { streams, sent: [], seen: new Map(), tables: new Map() })
    this.site = site
    this.sequence = sequence
  }

  /** Resolves to the contradictions that clients have observed. The members are running then. */
  async run(): Promise<Finding[]> {
    const { sequence, site, trial } = this
    const backedUp = await this.fill()
    // No checkpoint covers this message at a kill.
    await this.stop(sequence.kills[0], () => this.send())
    for (const action of sequence.actions) site.operator.perform(action)
    await (site.runOther?.() ?? this.runInBetween(backedUp))
    site.operator.putBack()
    this.allowLoweredTables()
    await this.start(true)
    if (site.victim.refusal !== null) throw new Breach(`refused: ${site.victim.refusal.message}`)
    await trial.leadInTurn()
    await trial.checkKeys()
    return trial.findings
  }

  /** Whether putting the entries back discards the only copy of what the broker has stored in between. */
  get replacesLogEnd(): boolean {
    const kind = this.kindOf('commitlog') ?? this.kindOf(NEWEST_LOG_FILE)
    return this.site.topology === 'single' && kind !== undefined
  }

  /** A start on an older log, or without the log and a current checkpoint, fits the tables to a shorter log. */
  private allowLoweredTables(): void {
    const { tables } = this.trial.ledger
    const mayForgetEnd =
      this.site.runOther !== undefined ||
      this.sequence.kills[0] ||
      WITNESSES.some((one) => this.kindOf(one))
    if (!this.replacesLogEnd || !mayForgetEnd || this.kindOf('config') !== undefined) return
    // The deletion of the topic is repeated, which keeps its later messages but not its settings.
    tables.delete('topic recreated')
    for (const key of tables.keys()) if (key.startsWith('offset ')) tables.delete(key)
  }

  /** Resolves to the ledger at the time of the backup. */
  private async fill(): Promise<Ledger> {
    const { sequence, site, trial } = this
    const { ledger, session } = trial
    let backedUp = ledger
    await trial.start()
    await trial.fill(sequence.waitMs, async () => {
      const tables = await readTables(session, ledger, await session.leader())
      // The NameServer keeps the later users.
      for (const key of tables.keys()) if (key.endsWith(` ${USER}`)) tables.delete(key)
      backedUp = { ...structuredClone(ledger), tables }
      await this.stop(false)
      site.operator.backUp()
      await trial.start()
    })
    return backedUp
  }

  private async runInBetween(backedUp: Ledger): Promise<void> {
    const { sequence, site, trial } = this
    await this.start(!sequence.sends)
    if (site.victim.refusal === null) {
      await trial.session.leader()
      if (site.topology === 'single') await this.checkInBetween(backedUp)
      if (site.topology === 'pair') await this.keepReplicatedEdit()
      const hasTopic = this.kindOf('config') !== 'hide'
      for (let count = 0; sequence.sends && hasTopic && count < 2; count++) {
        const message = await this.send()
        this.checkOffset(message)
        if (this.replacesLogEnd) message.delivery = 'possible'
      }
    } else if (site.victim.refusal.code === null) throw new Breach(site.victim.refusal.message)
    await this.stop(sequence.kills[1])
  }

  private async send(): Promise<Sent> {
    const { ledger, session } = this.trial
    const { message } = await new Workload(session, ledger, await session.leader()).send(PLAIN)
    return message
  }

  /** Queue offsets do not go back while only files of the log are hidden. */
  private checkOffset({ name, queueOffset, topic }: Sent): void {
    const { findings, ledger } = this.trial
    const isRestore = this.sequence.actions.some(({ kind }) => kind === 'restore')
    if (isRestore || [...WITNESSES, 'abort'].some((one) => this.kindOf(one))) return
    const previous = ledger.sent.filter((one) => one.topic === topic).at(-2)!
    if (queueOffset > previous.queueOffset) return
    const text = `in between, ${name} reuses the offset ${queueOffset}`
    findings.push({ kind: 'changed', member: this.site.victim.name, text })
  }

  /** If the log and the tables are from the same time, the broker serves them, whatever the other entries say. */
  private async checkInBetween(backedUp: Ledger): Promise<void> {
    const { findings, session } = this.trial
    const { victim } = this.site
    const kinds = ['commitlog', 'config', OLDEST_LOG_FILE, NEWEST_LOG_FILE].map((one) =>
      this.kindOf(one),
    )
    const isRestored = ['commitlog', 'consumequeue', 'config'].every(
      (one) => this.kindOf(one) === 'restore',
    )
    if (!isRestored && kinds.some((kind) => kind === 'hide' || kind === 'restore')) return
    const ledger = structuredClone(isRestored ? backedUp : this.trial.ledger)
    this.applyEdit(ledger)
    const found: Finding[] = []
    for (const { text } of changedEntries(ledger.tables, await readTables(session, ledger, victim)))
      found.push({ kind: 'state', member: victim.name, text })
    const areGivenUp = (): Promise<boolean> => Promise.resolve(false)
    const deps = { session, ledger, findings: found, popped: new Set<string>(), areGivenUp }
    await new Observer(deps, victim).readPlain()
    findings.push(...found.map((one) => ({ ...one, text: `in between, ${one.text}` })))
  }

  /** A slave copies an edit that its master has used, and then has a newer version than the file that is put back. */
  private async keepReplicatedEdit(): Promise<void> {
    if (this.kindOf('config') !== 'edit') return
    const { ledger, session } = this.trial
    const tables = await readTables(session, ledger, await session.leader())
    if (tables.get(`group ${COMMITTER}`)?.includes(EDIT.to)) this.applyEdit(ledger)
  }

  private applyEdit({ tables }: Ledger): void {
    if (this.kindOf('config') !== 'edit') return
    const group = `group ${COMMITTER}`
    tables.set(group, tables.get(group)!.replace(EDIT.from, EDIT.to))
  }

  /** Starts all members, and follows the remedy if the victim refuses a copy, or with `acceptsLoss`, a missing log. */
  private async start(acceptsLoss: boolean): Promise<void> {
    const { site, trial } = this
    const { victim } = site
    const attempt = async (): Promise<Member['refusal']> => {
      victim.refusal = null
      await trial.start()
      await trial.session.comesTrue(
        async () => (victim.refusal ?? (await victim.report())) !== null,
      )
      return victim.refusal
    }
    const code = (await attempt())?.code
    if (code !== 'STORE_COPY_INCOMPLETE' && !(acceptsLoss && code === 'STORE_LOG_MISSING')) return
    site.operator.emptyAbortFile()
    await attempt()
  }

  /** Collects no reports, because a loss that is named in between must not excuse a missing message afterwards. */
  private async stop(kills: boolean, lastStep?: () => Promise<unknown>): Promise<void> {
    const { env, kill, members } = this.site
    await sleep(env.clock, SAVED_MS)
    await lastStep?.()
    if (kills) await kill()
    for (const member of members) await member.stop()
  }

  private kindOf(name: string): Action['kind'] | undefined {
    return this.sequence.actions.find(({ entry }) => entry === name)?.kind
  }
}
