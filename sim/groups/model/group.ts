import {
  type Copy,
  freshCopy,
  isFresh,
  isInQueue,
  isOpenRetry,
  isOwed,
  isVisible,
  isWanted,
  type Receipt,
  rankOf,
  UNCOUNTED,
  type Undoable,
} from './copy.ts'
import {
  type Bounds,
  type Fail,
  type GroupSettings,
  isWithin,
  type Message,
  plus,
  type Seen,
  type Stored,
  UNDONE_MS,
} from './terms.ts'

/** Everything that one consumer group must get, may get, and has given up. */
export class Group {
  readonly name: string
  readonly topics: readonly string[]
  settings: GroupSettings
  exists = true
  /** Whether other groups may have the name of this group's retry topic. Their retries may then count as its lag. */
  sharesRetryTopic = false
  copies: Copy[] = []
  dead: { readonly message: Message; isOptional: boolean }[] = []
  undoable: Undoable[] = []
  /** Acknowledged in order behind an open copy. The group's offset may not have passed them. */
  ahead: Copy[] = []
  /** The topics in which the group has offsets, and the time from which a kill cannot lose them. */
  readonly offsets: Map<string, number> = new Map()
  /** The copies that a consumer has pulled and not committed, and whether the brokers must count them as in flight. */
  pulled: { readonly copies: readonly Copy[]; isCounted: boolean } | null = null
  private hasPulled = false
  private wasOrdered = false
  /** The messages of which the group may have had two copies at once. The model cannot tell which one a consumer got. */
  private readonly doubled = new Set<Message>()
  private readonly fail: Fail
  private receipts = 0

  constructor(name: string, topics: readonly string[], settings: GroupSettings, fail: Fail) {
    this.name = name
    this.topics = topics
    this.settings = settings
    this.fail = fail
  }

  add(stored: Omit<Stored, 'storedMs'>, changes: Partial<Copy> = {}): void {
    if (this.topics.includes(stored.message.topic))
      this.copies.push({ ...freshCopy(stored), ...changes })
  }

  /** Ends everything that the group has of a topic, except for its dead letters. No kill brings it back. */
  forget(topic: string): void {
    const isOther = ({ message }: Copy): boolean => message.topic !== topic
    const voided = (copy: Copy): Copy[] => {
      if (isOther(copy)) return [copy]
      // A dead letter is resent to the retry topic of pulls when the broker cannot tell the group's way.
      const isShared = copy.lane === 'resent' || (this.hasPulled && copy.lane !== 'queue')
      return isShared
        ? [{ ...copy, lane: 'void', receipt: 0, poppedAs: null, isOptional: true, isLate: false }]
        : []
    }
    this.copies = this.copies.flatMap(voided)
    this.undoable = this.undoable.flatMap((one) =>
      voided(one.copy).map((copy) => ({ ...one, copy })),
    )
    this.ahead = this.ahead.filter(isOther)
    this.offsets.delete(topic)
    if (this.pulled !== null) this.pulled.isCounted = false
  }

  /** Returns the copies that lie at or behind the offsets of the group, as a group with these offsets gets them. */
  behindOffsets(): Omit<Stored, 'storedMs'>[] {
    const ahead = this.ahead.map((copy) => ({ ...copy, isOptional: true }))
    return [...this.copies.filter(isInQueue), ...ahead]
  }

  /** Returns the copies that the offsets of the group have passed, and that it has not finished. */
  get retries(): Copy[] {
    return this.copies.filter(isOpenRetry)
  }

  /** No message is lost by a change of the type. A retry may have to move, and the count of attempts in order ends. */
  change(settings: Partial<GroupSettings>): void {
    const old = this.settings
    this.settings = { ...old, ...settings }
    const { isFifo, way } = this.settings
    if (isFifo === old.isFifo && (way === 'pull') === (old.way === 'pull')) return
    this.pulled = null
    this.repeatAhead()
    for (const copy of [...this.copies, ...this.undoable.map((one) => one.copy)]) {
      if (!isInQueue(copy)) copy.isLate = copy.lane !== 'void'
      // A lock from before the group pulled still has its count of attempts.
      const hasLock = this.wasOrdered && old.way === 'pull' && copy.lane === 'queue'
      if (copy.poppedAs === 'ordered' || hasLock) copy.failures = UNCOUNTED
    }
  }

  /** A pull reads each queue from its offset. It knows nothing of ordered locks, and its filter skips their messages. */
  beginPull(): void {
    this.hasPulled = true
    for (const copy of [...this.copies, ...this.undoable.map((one) => one.copy)]) {
      if (copy.poppedAs !== 'ordered') continue
      Object.assign(copy, { poppedAs: null, dueMs: null, receipt: 0 })
      if (copy.lane === 'queue') Object.assign(copy, { isLate: false, isUnwanted: false })
    }
  }

  /** Checks that a member that wants `tag` may get this message now. It is then invisible until `dueMs`. */
  receive(seen: Seen, tag: string, dueMs: number | null): Receipt {
    const { failures, id } = seen
    const what = `${this.name} got m${id}`
    const candidates = this.candidates(seen, tag, what)
    const copy = candidates.find((one) => this.overtaken(one, tag) === undefined) ?? candidates[0]!
    if (candidates.length > 1) this.doubled.add(copy.message)
    // The delivery may have been that of another candidate, which then stands for the copy that was chosen.
    for (const one of candidates) {
      const [least, most] = one.failures
      one.failures = [Math.min(least, copy.failures[0]), Math.max(most, copy.failures[1])]
      one.isLate ||= copy.isLate && !isFresh(one)
    }
    if (failures !== null) copy.failures = [failures, failures]
    if (this.isDoomed(copy)) this.fail(`attempts: ${what} more often than retryMaxTimes allows`)
    const before = this.overtaken(copy, tag)
    if (before !== undefined) this.fail(`order: ${what} before m${before.message.id}`)
    const isPull = this.settings.way === 'pull'
    if (!isPull) copy.poppedAs = this.settings.isFifo ? 'ordered' : 'concurrent'
    this.wasOrdered ||= copy.poppedAs === 'ordered'
    // A pull changes nothing at the broker until its commit.
    copy.isOptional &&= isPull
    const receipt = ++this.receipts
    Object.assign(copy, { dueMs, receipt, isLate: false, isUnwanted: false, isRenamed: false })
    return { copy, number: receipt, isOrdered: this.settings.isFifo }
  }

  /** A member that wants only `tag` asks by POP. The failed messages with other tags must not be lost by that. */
  askedFor(tag: string): void {
    for (const copy of this.copies) {
      if (copy.dueMs !== null || isFresh(copy) || copy.lane === 'void' || isWanted(copy, tag))
        continue
      const failures = [copy.failures[0], Number.POSITIVE_INFINITY]
      Object.assign(copy, { failures, isLate: true, isUnwanted: true })
      // The retries behind it wait, too.
      for (const one of this.retries)
        if (one.message.topic === copy.message.topic) one.isLate = true
    }
  }

  /** Returns a message that a member that wants `tag` must get now. */
  owed(tag: string): Message | null {
    const isDue = (copy: Copy): boolean => isVisible(copy) && !copy.isLate
    return (
      this.copies.find((copy) => isDue(copy) && isOwed(copy, tag) && !this.isLocked(copy))
        ?.message ?? null
    )
  }

  /** A member has received all that there was. Returns the copies that its filter has passed, or that did not come. */
  passed(tag: string): Copy[] {
    const left = this.copies.filter((copy) => isVisible(copy) && !copy.isLate)
    const isPassed = (copy: Copy): boolean => {
      if (copy.lane === 'void') return this.settings.way === 'pull'
      return isFresh(copy) ? !isOwed(copy, tag) : copy.isOptional && isWanted(copy, tag)
    }
    const passed = left.filter(isPassed)
    for (const copy of passed) if (this.isLocked(copy)) copy.isOptional = true
    return passed.filter((copy) => !this.isLocked(copy))
  }

  isLive({ copy, number }: Receipt): boolean {
    return copy.receipt === number && this.copies.includes(copy)
  }

  /**
   * A server has accepted an outdated receipt: as an acknowledgement, or with a new `dueMs`. This changes nothing, unless
   * the copy was received in order and still waits in its queue.
   */
  acceptLate({ copy, isOrdered, number }: Receipt, dueMs: number | null): void {
    if (!isOrdered || copy.receipt !== 0 || !this.copies.includes(copy)) return
    if (dueMs === null) copy.isOptional = true
    else if (copy.poppedAs === 'ordered')
      Object.assign(copy, { dueMs, receipt: number, failures: [0, copy.failures[1]] })
  }

  /** Ends a copy. A kill before `untilMs` may bring it back. */
  finish(copy: Copy, untilMs: number): void {
    if (!this.copies.includes(copy)) return
    this.copies = this.copies.filter((one) => one !== copy)
    this.undoable.push({ copy, untilMs, ahead: this.ahead })
    if (copy.poppedAs !== 'ordered') return
    this.ahead = [...this.ahead, copy].filter(({ lane, message, place }) =>
      this.copies.some(
        (one) => one.message.topic === message.topic && (one.place < place || lane !== 'queue'),
      ),
    )
    if (!this.settings.isFifo || this.settings.way === 'pull') this.repeatAhead()
  }

  /** Only an ordered POP skips the messages that are acknowledged behind the group's offset. */
  private repeatAhead(): void {
    const again = { dueMs: null, receipt: 0, isOptional: true, failures: UNCOUNTED }
    for (const copy of this.ahead.splice(0)) this.copies.push({ ...copy, ...again })
  }

  /** A consumer that pulls sends a message back. It comes again at `dueMs`. */
  sendBack({ failures, message, place }: Copy, dueMs: number): void {
    const stored = { message, place, isOptional: false }
    if (failures[0] >= this.retriesMax) this.dead.push(stored)
    else this.add(stored, { lane: 'retry', dueMs, failures: plus(failures, 1, 1) })
  }

  /** Makes the copies visible whose time is over at `atMs`. The brokers have done so by `nowMs`. */
  advance(atMs: number, nowMs: number): void {
    for (const copy of this.copies.filter(({ dueMs }) => dueMs !== null && dueMs <= atMs)) {
      const wasHeld = copy.receipt !== 0
      Object.assign(copy, { dueMs: null, receipt: 0 })
      const untilMs = nowMs + UNDONE_MS.progress
      if (!wasHeld) this.undoable.push({ copy: { ...copy }, isDelay: true, untilMs })
      else if (copy.poppedAs === 'ordered') this.failInOrder(copy)
      else this.failAlone(copy)
    }
  }

  /** A broker was killed at `atMs`, and a master serves again at `nowMs`. */
  killed(atMs: number, nowMs: number): void {
    for (const undone of this.undoable.splice(0).filter(({ untilMs }) => untilMs >= atMs)) {
      const { ahead = [], copy, isDelay } = undone
      this.doubled.add(copy.message)
      const behind = ahead.filter(({ message }) => message.topic === copy.message.topic)
      this.ahead = [...new Set([...this.ahead, ...behind])]
      if (isDelay === true) this.undoable.push({ ...undone, untilMs: nowMs + UNDONE_MS.progress })
      // The count of attempts in order belongs to the first open message, which may now be another one.
      for (const one of this.copies) {
        if (one.poppedAs === 'ordered') one.failures = [0, one.failures[1]]
      }
      const receipt = copy.dueMs === null ? 0 : ++this.receipts
      this.copies.push({ ...copy, receipt, isOptional: true })
    }
    for (const [topic, safeMs] of this.offsets) if (safeMs > atMs) this.offsets.delete(topic)
  }

  /** A consumer dead-letters a message. The broker need not store a second dead letter of it. */
  giveUp(message: Message): void {
    const isOptional = this.dead.some((one) => one.message === message && !one.isOptional)
    this.dead.push({ message, isOptional })
  }

  /** Compares the list of dead letters with the model, and learns from it where the model allows two outcomes. */
  checkDead(letters: readonly { readonly id: number; readonly topic: string | null }[]): void {
    const unlisted = this.dead.toSorted((a, b) => Number(a.isOptional) - Number(b.isOptional))
    this.dead = letters.map(({ id, topic }) => {
      const isIt = ({ message }: { message: Message }): boolean =>
        message.id === id && message.topic === topic
      const at = unlisted.findIndex(isIt)
      if (at >= 0) return { message: unlisted.splice(at, 1)[0]!.message, isOptional: false }
      const dying = this.copies.filter((one) => isIt(one) && this.mayDie(one))
      const copy = dying.toSorted((a, b) => rankOf(a) - rankOf(b))[0]
      if (copy === undefined)
        this.fail(
          `dead-extra: m${id} of ${topic} must not be among the dead letters of ${this.name}`,
        )
      this.finish(copy, 0)
      return { message: copy.message, isOptional: false }
    })
    const missing = unlisted.find(({ isOptional }) => !isOptional)
    if (missing !== undefined)
      this.fail(
        `dead-missing: m${missing.message.id} is not among the dead letters of ${this.name}`,
      )
  }

  /** The unfinished messages of the group. */
  get lag(): Bounds {
    return [
      this.countSure(this.copies),
      this.sharesRetryTopic ? Number.POSITIVE_INFINITY : this.copies.length + this.ahead.length,
    ]
  }

  get inFlight(): Bounds {
    const { copies, pulled } = this
    if (pulled !== null) return [pulled.isCounted ? this.countSure(pulled.copies) : 0, this.lag[1]]
    // A broker may count retries that were pulled and not committed, and locks of the group's last type.
    const mayBeHeld = (copy: Copy): boolean =>
      copy.isUnwanted ||
      ((copy.isLate || copy.lane === 'void') && this.hasPulled) ||
      copy.failures === UNCOUNTED
    const held = copies.filter(({ receipt }) => receipt !== 0)
    return [this.countSure(held), held.length + copies.filter(mayBeHeld).length]
  }

  /** Returns null where the model allows several answers. */
  fateOf(message: Message): 'finished' | 'open' | 'in flight' | null {
    const own = [...this.copies, ...this.ahead].filter((copy) => copy.message === message)
    const [copy] = own
    if (copy === undefined) return 'finished'
    if (
      own.length > 1 ||
      this.doubled.has(message) ||
      copy.isOptional ||
      copy.isUnwanted ||
      this.ahead.includes(copy)
    )
      return null
    return copy.receipt === 0 ? 'open' : 'in flight'
  }

  /** A topic in which the group has no offsets need not count. */
  private countSure(copies: readonly Copy[]): number {
    return copies.filter((copy) => !copy.isOptional && this.offsets.has(copy.message.topic)).length
  }

  /** Returns the copies that a delivery can be, the likeliest first. Fails when there is none. */
  private candidates({ failures, id, isRetry, topic }: Seen, tag: string, what: string): Copy[] {
    const isIt = ({ message }: Copy): boolean => message.id === id && message.topic === topic
    const own = this.copies.filter((copy) => isIt(copy) && copy.lane !== 'void')
    if (own.length === 0) this.fail(`unexpected: ${what} of ${topic}, which it must not get`)
    if (!own.some(isVisible)) this.fail(`early: ${what} while it was invisible`)
    const wanted = own.filter((copy) => isVisible(copy) && (isWanted(copy, tag) || !isFresh(copy)))
    if (wanted.length === 0) this.fail(`filter: ${what}, whose tag it does not want`)
    // A group that receives in order counts the attempts of a retry anew.
    for (const copy of wanted) {
      if (this.settings.isFifo && (copy.poppedAs === null || copy.isRenamed === true))
        copy.failures = [0, copy.failures[1]]
    }
    const fitting = wanted.filter((copy) => failures === null || isWithin(failures, copy.failures))
    const expected = wanted[0]!.failures.join(' to ')
    if (fitting.length === 0)
      this.fail(`attempts: ${what} after ${failures} failures, not ${expected}`)
    const isOff = ({ lane }: Copy): number => Number((lane !== 'queue') !== isRetry)
    return fitting.toSorted(
      (a, b) =>
        isOff(a) - isOff(b) ||
        rankOf(a) - rankOf(b) ||
        Number(this.mayDie(a)) - Number(this.mayDie(b)),
    )
  }

  /** Returns a copy that must be delivered before this one. */
  private overtaken(copy: Copy, tag: string): Copy | undefined {
    const earlier = copy.isOptional ? [] : this.before(copy)
    return earlier.find(
      (one) => isOwed(one, tag) && one.receipt === 0 && !one.isLate && !this.mayDie(one),
    )
  }

  /** Returns the open copies of the same key that a FIFO group must finish first. */
  private before({ lane, message, place }: Copy): Copy[] {
    if (
      !this.settings.isFifo ||
      message.key === null ||
      lane === 'retry' ||
      this.doubled.has(message)
    )
      return []
    const isSameKey = ({ key, topic }: Message): boolean =>
      key === message.key && topic === message.topic
    return this.copies.filter(
      (one) =>
        one.lane === lane &&
        one.poppedAs !== 'concurrent' &&
        one.place < place &&
        isSameKey(one.message) &&
        !this.doubled.has(one.message),
    )
  }

  private get retriesMax(): number {
    return this.settings.retryMaxTimes < 0 ? Number.POSITIVE_INFINITY : this.settings.retryMaxTimes
  }

  /** The proxy dead-letters a message that has failed too often when it comes next. */
  private isDoomed({ failures }: Copy): boolean {
    return this.settings.way === 'grpc' && failures[0] > this.retriesMax
  }

  /** Whether a server may move the copy to the dead letters without a further delivery. */
  mayDie({ dueMs, failures, isUnwanted, lane }: Copy): boolean {
    return (
      lane !== 'void' &&
      (isUnwanted || this.settings.way === 'grpc') &&
      dueMs === null &&
      failures[1] > this.retriesMax
    )
  }

  /** The model knows no queues, so any message in flight may lock any other of its topic. */
  private isLocked({ message }: Copy): boolean {
    const locks = ({ dueMs, isUnwanted, poppedAs }: Copy): boolean =>
      poppedAs === 'ordered' ? dueMs !== null || isUnwanted : isUnwanted && this.settings.isFifo
    return this.copies.some((one) => one.message.topic === message.topic && locks(one))
  }

  private failAlone(copy: Copy): void {
    copy.lane = 'retry'
    copy.poppedAs = null
    copy.failures = plus(copy.failures, 1, 1)
    if (copy.failures[0] <= this.retriesMax) return
    this.copies = this.copies.filter((one) => one !== copy)
    this.dead.push({ message: copy.message, isOptional: copy.isOptional })
  }

  /** The first open message has failed. One behind another of its key was never begun. For the others, either may hold. */
  private failInOrder(copy: Copy): void {
    const mayPrecede = (one: Copy): boolean =>
      one !== copy && (one.place <= copy.place || copy.lane !== 'queue')
    const isFirst =
      this.settings.isFifo &&
      !this.doubled.has(copy.message) &&
      !this.copies.some((one) => one.message.topic === copy.message.topic && mayPrecede(one))
    // An earlier message that nobody has received was skipped by the filter.
    const isBehind = this.before(copy).some((one) => !one.isOptional && !isFresh(one))
    const [min, max] = copy.failures
    copy.failures = [isFirst ? min + 1 : 0, isBehind ? max : max + 1]
  }
}
