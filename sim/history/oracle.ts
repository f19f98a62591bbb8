// The invariants of every history. The checks use disks, responses and findings, and do not depend on the implementation.
import { Breach } from '@apogee/base/testing/breach'
import type { Consumer } from './applications.ts'
import { isExempt, type Violation } from './exemptions.ts'
import { TOPICS } from './ledger.ts'
import type { Scene } from './scene.ts'
import type { Server } from './server.ts'
import { ROOT } from './volume.ts'

const NAMES_SHOWN = 8

export class Oracle {
  /** The messages that had an intact copy at the last conservation check or store change. */
  private stored = new Set<string>()
  /** The messages whose last copy the operator or a disk has destroyed. */
  private readonly destroyed = new Set<string>()
  /** Every message that has ever been in `destroyed`, even if a copy has reappeared since. */
  private readonly onceDestroyed = new Set<string>()
  /** The messages that have reached their topic. Their records in a system topic no longer count as copies. */
  private readonly delivered = new Set<string>()
  private isLossUnreported = false
  private readonly scene: Scene

  constructor(scene: Scene) {
    this.scene = scene
  }

  /** Whether messages were destroyed, and the operator has not been told since. */
  get awaitsReport(): boolean {
    return (
      this.isLossUnreported &&
      this.scene.ledger.protectedMessages.some(({ name }) => this.destroyed.has(name))
    )
  }

  /** Rule 1 of docs/internals/simulator.md: no server destroys the last copy of a message. */
  checkConservation(): void {
    this.stored = this.copies()
    const lost = this.scene.ledger.protectedMessages.filter(
      ({ name }) => !this.stored.has(name) && !this.destroyed.has(name),
    )
    this.demandNone({ rule: 'conservation', text: 'the last copy was destroyed' }, lost)
  }

  /** Takes note of the copies that remain after the operator or a disk has changed a store. */
  storeChanged(): void {
    const before = this.stored
    this.stored = this.copies()
    for (const name of before) {
      if (this.stored.has(name)) continue
      this.destroyed.add(name)
      this.onceDestroyed.add(name)
      this.isLossUnreported = true
    }
    for (const name of this.stored) this.destroyed.delete(name)
  }

  reported(): void {
    this.isLossUnreported = false
  }

  checkFindings(findings: readonly { id: string; text: string }[]): void {
    const damage = findings.filter(({ id }) => id === 'damage')
    if (damage.length > 0) this.reported()
    if (damage.some(({ text }) => text.includes('no intact copy of consume queue')))
      this.scene.ledger.note('reused offset')
    this.checkAlarms(damage.map(({ text }) => text))
  }

  /** Rule 3: nothing is reported on an intact store. */
  checkAlarms(texts: readonly string[]): void {
    for (const text of this.scene.ledger.has('fault', 'rollback') ? [] : texts) {
      const subject = text.startsWith('has not yet repaired')
        ? 'a pending repair'
        : 'an intact store'
      this.violate({ rule: 'truth', text: `${subject} is reported` }, text)
    }
  }

  /** Rule 4: the members of a group have different logs only if they had two writers, or if a store was changed. */
  checkSplitGroup(finding: string): void {
    if (!this.scene.ledger.has('fault', 'rollback'))
      this.violate({ rule: 'one-writer', text: 'a Raft group has two logs' }, finding)
  }

  /** Rules 1 and 3, once all servers are up and the advice is followed. */
  checkServed(served: ReadonlySet<string>, consumed: ReadonlySet<string>): void {
    const { brokers, ledger } = this.scene
    const { protectedMessages } = ledger
    const missing = protectedMessages.filter(
      ({ name }) => !served.has(name) && !this.destroyed.has(name),
    )
    this.demandNone(
      { rule: 'conservation', text: 'a message with an intact copy is not served' },
      missing,
    )
    const revived = [...ledger.messages.values()].filter(
      ({ deletion, name }) => deletion === 'certain' && served.has(name),
    )
    this.demandNone(
      {
        rule: 'truth',
        text: 'a deleted message is served',
        haveExpired: revived.every(({ isExpired }) => isExpired),
      },
      revived,
    )
    for (const name of served) this.destroyed.delete(name)
    if (this.awaitsReport)
      this.violate({ rule: 'truth', text: 'a loss is not reported' }, [...this.destroyed].join())
    for (const replica of brokers) {
      const master = this.scene.masterOf(replica.brokerName)!
      // A standby must have the whole log. A slave may keep less, as long as no group needs the rest.
      if (replica.hasExpiredEarly && replica.site === master.site) continue
      const [own, masters] = [replica, master].map((one) => this.inLog(one))
      // A replica with a full disk cannot repair its first files. That is a violation only for unconsumed messages.
      const isNeeded = (name: string): boolean => !replica.hadFullDisk || !consumed.has(name)
      // The master can still have the original record of a delayed message after the delivered copy was destroyed.
      const isKept = (name: string): boolean => masters!.has(name) && !this.destroyed.has(name)
      const lacking = protectedMessages.filter(
        ({ name }) => isKept(name) && !own!.has(name) && isNeeded(name),
      )
      const logStart = replica.services?.store.minPhysicalOffset ?? 0
      const older = new Set(
        master.volume
          .messagesIn(master.volume.logFiles.filter((path) => Number(path.slice(-20)) < logStart))
          .map(({ name }) => name),
      )
      const lookExpired = lacking.every(({ name }) => older.has(name) && consumed.has(name))
      this.demandNone(
        { rule: 'truth', text: 'a replica without findings lacks messages', lookExpired },
        lacking,
        replica.name,
      )
      this.checkQueues(replica, master)
    }
  }

  /** Rule 3: after a failover, the replica would serve the messages of its log at the master's queue offsets. */
  private checkQueues(replica: Server, master: Server): void {
    const [own, masters] = [replica.services?.store, master.services?.store]
    if (own === undefined || masters === undefined) return
    const places = replica.volume.messagesIn(replica.volume.logFiles)
    const names = new Map(
      places.map(({ name, path, position }) => [Number(path.slice(-20)) + position, name]),
    )
    const unqueued: { name: string }[] = []
    for (const topic of TOPICS) {
      const min = masters.minOffset(topic, 0)
      const offsets = Array.from({ length: masters.maxOffset(topic, 0) - min }, (_, i) => min + i)
      // Group the queue offsets by log position, because the entry of a lost message can point to another message's record.
      for (const [position, all] of Map.groupBy(offsets, (one) =>
        masters.positionOf(topic, 0, one),
      )) {
        const name = names.get(position)
        const isQueued = all.some((offset) => own.positionOf(topic, 0, offset) === position)
        if (name === undefined || isQueued) continue
        // The replica may remember a deletion that the master has forgotten.
        const { deletion = 'none' } = this.scene.ledger.messages.get(name) ?? {}
        if (deletion === 'none') unqueued.push({ name })
      }
    }
    this.demandNone(
      { rule: 'truth', text: "a replica's queue lacks messages" },
      unqueued,
      replica.name,
    )
  }

  /** Rule 2: a consumer skips no served message, and loses no committed offset. */
  checkConsumer({ kind, received, rewound }: Consumer, served: ReadonlySet<string>): void {
    const skipped = this.scene.ledger.protectedMessages.filter(
      ({ name }) => served.has(name) && !received.has(name),
    )
    const wereLost = skipped.every(({ name }) => this.onceDestroyed.has(name))
    const hasReadDestroyed = [...received].some((name) => this.destroyed.has(name))
    this.demandNone(
      {
        rule: 'skip',
        text: 'a consumer has skipped messages',
        consumer: kind,
        wereLost,
        hasReadDestroyed,
      },
      skipped,
      kind,
    )
    if (rewound.length > 0)
      this.violate({ rule: 'skip', text: 'a committed offset is lost' }, rewound[0]!)
  }

  violate(violation: Violation, detail: string): void {
    if (!isExempt(violation, this.scene))
      throw new Breach(`${violation.rule}: ${violation.text}: ${detail}`)
  }

  inLog({ volume }: Server): Set<string> {
    return new Set(volume.messagesIn(volume.logFiles).map(({ name }) => name))
  }

  private copies(): Set<string> {
    const folders = [`${ROOT}/commitlog`, `${ROOT}/diverged`, `${ROOT}/damaged`, '/unmounted']
    const all = this.scene.servers.flatMap(({ volume }) =>
      volume.messagesIn(folders.flatMap((one) => volume.filesIn(one))),
    )
    for (const { isWaiting, name } of all) if (!isWaiting) this.delivered.add(name)
    return new Set(
      all
        .filter(({ isWaiting, name }) => !isWaiting || !this.delivered.has(name))
        .map(({ name }) => name),
    )
  }

  private demandNone(violation: Violation, messages: readonly { name: string }[], who = ''): void {
    if (messages.length === 0) return
    const names = messages.slice(0, NAMES_SHOWN).map(({ name }) => name)
    this.violate(violation, `${who} ${messages.length} (${names.join()})`.trim())
  }
}
