import { isOpenRetry, UNCOUNTED } from './copy.ts'
import { Group } from './group.ts'
import { type Fail, type GroupSettings, type Message, type Stored, UNDONE_MS } from './terms.ts'

/** One life of a topic. A topic that is created again is another one. */
export interface Topic {
  readonly stored: Stored[]
}

/** A timer message, a delayed message or a message of a transaction. It belongs to the topic that took it. */
export interface Waiting {
  readonly message: Message
  readonly topic: Topic
  /** Infinity: only a commit delivers it. */
  readonly dueMs: number
}

/** The messages of all topics, and the effect of each operation on the groups. */
export class Model {
  readonly topics: Map<string, Topic> = new Map()
  /** Deleted groups are here, too, because their offsets may be kept. */
  readonly groups: Map<string, Group> = new Map()
  readonly waiting: Set<Waiting> = new Set()
  /** Messages that came due a moment ago. A kill may deliver them once more. */
  private undoable: { readonly waiting: Waiting; readonly untilMs: number }[] = []
  private readonly fail: Fail
  private places = 0
  private hasOldNames = false

  constructor(fail: Fail) {
    this.fail = fail
  }

  /** The next time at which a message comes due or becomes visible. */
  get nextMs(): number {
    const copies = [...this.groups.values()].flatMap((group) => group.copies)
    return Math.min(
      ...[...this.waiting, ...copies].map(({ dueMs }) => dueMs ?? Number.POSITIVE_INFINITY),
    )
  }

  /** Applies all that is due at `atMs`. The brokers have done so by `nowMs`. */
  advance(atMs: number, nowMs: number): void {
    for (const waiting of this.waiting) {
      if (waiting.dueMs > atMs) continue
      this.deliver(waiting, nowMs)
      this.undoable.push({ waiting, untilMs: nowMs + UNDONE_MS.progress })
    }
    for (const group of this.groups.values()) group.advance(atMs, nowMs)
  }

  store(message: Message, storedMs: number, isOptional = false): void {
    const stored = { message, place: ++this.places, storedMs, isOptional }
    this.topics.get(message.topic)!.stored.push(stored)
    for (const group of this.groups.values()) group.add(stored)
  }

  wait(message: Message, dueMs: number): Waiting {
    const waiting = { message, topic: this.topics.get(message.topic)!, dueMs }
    this.waiting.add(waiting)
    return waiting
  }

  /** Whether the topic that took a message still exists. */
  hasTopicOf({ message, topic }: Waiting): boolean {
    return this.topics.get(message.topic) === topic
  }

  deliver(waiting: Waiting, nowMs: number, isOptional = false): void {
    this.waiting.delete(waiting)
    if (this.hasTopicOf(waiting)) this.store(waiting.message, nowMs, isOptional)
  }

  /** A broker was killed at `atMs`, and a master serves again at `nowMs`. */
  killed(atMs: number, nowMs: number): void {
    for (const { untilMs, waiting } of this.undoable.splice(0)) {
      if (untilMs < atMs) continue
      this.deliver(waiting, nowMs, true)
      this.undoable.push({ waiting, untilMs: nowMs + UNDONE_MS.progress })
    }
    for (const group of this.groups.values()) group.killed(atMs, nowMs)
  }

  deleteTopic(topic: string): void {
    this.topics.delete(topic)
    for (const group of this.groups.values()) group.forget(topic)
  }

  /** Adds a group that does not exist yet. Without offsets it begins with the first message of a young topic. */
  addGroup(name: string, topics: readonly string[], settings: GroupSettings): Group {
    const group = new Group(name, topics, settings, this.fail)
    group.exists = false
    this.groups.set(name, group)
    for (const { stored } of this.topics.values()) for (const one of stored) group.add(one)
    return group
  }

  /** Retries move to the new name of their topic when enableRetryTopicV2 changes. */
  renameRetries(isV2: boolean): void {
    this.hasOldNames ||= !isV2
    for (const group of this.groups.values()) {
      // The move begins at the offset, so it includes retries that were acknowledged in order behind an open one.
      for (const copy of group.ahead.filter(({ lane }) => lane !== 'queue')) {
        group.add({ ...copy, isOptional: true }, { lane: 'retry', failures: UNCOUNTED })
      }
      // A retry whose acknowledgement a kill undoes is under the old name, too.
      const all = [...group.copies, ...group.undoable.map(({ copy }) => copy)]
      for (const copy of all.filter(isOpenRetry))
        Object.assign(copy, { isLate: true, isRenamed: true })
    }
  }

  createGroup(group: Group): void {
    group.exists = true
    // With the old names, the name of a retry topic depends on which other groups there are.
    if (!this.hasOldNames) return
    for (const one of this.groups.values()) one.sharesRetryTopic = true
    this.renameRetries(false)
  }

  /** Nothing of a deleted group stays but its offsets, and these only without `removeOffset`. */
  deleteGroup(old: Group, removeOffset: boolean): void {
    const group = this.addGroup(old.name, old.topics, old.settings)
    if (this.hasOldNames) this.renameRetries(false)
    if (removeOffset) return
    group.copies = []
    for (const stored of old.behindOffsets()) group.add(stored)
    for (const [topic, safeMs] of old.offsets) group.offsets.set(topic, safeMs)
    for (const { copy, untilMs } of old.undoable) {
      if (copy.lane !== 'queue' || copy.poppedAs === 'concurrent') continue
      group.undoable.push({
        copy: { ...copy, poppedAs: null, dueMs: null, failures: [0, 0] },
        untilMs,
      })
    }
  }

  /** The group then gets the messages from `fromMs` on, each as a first delivery, and nothing else of the topic. */
  reset(group: Group, topic: string, fromMs: number): void {
    group.forget(topic)
    group.offsets.set(topic, 0)
    for (const one of this.topics.get(topic)!.stored) if (one.storedMs >= fromMs) group.add(one)
  }

  /** After a clone the group gets what the other one has not finished, and nothing else of the topic. */
  clone(from: Group, group: Group, topic: string): void {
    this.reset(group, topic, Number.POSITIVE_INFINITY)
    const behind = from.behindOffsets().filter(({ message }) => message.topic === topic)
    for (const one of behind) group.add(one, one.isOptional ? { failures: UNCOUNTED } : {})
    for (const copy of from.retries) {
      if (copy.message.topic !== topic) continue
      group.add(copy, {
        lane: 'retry',
        // A message that the offsets bring anyway need not be copied.
        isOptional: copy.isOptional || behind.some(({ message }) => message === copy.message),
        isLate: true,
        failures:
          copy.poppedAs === 'ordered'
            ? UNCOUNTED
            : [copy.failures[0], copy.failures[1] + Number(copy.receipt !== 0)],
      })
    }
  }

  /** A dead letter goes back to its group alone, and starts with no failed attempt. */
  resend(group: Group, message: Message): void {
    group.add(
      { message, place: ++this.places, isOptional: false },
      { lane: 'resent', isLate: true },
    )
  }
}
