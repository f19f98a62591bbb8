import { inBatches, type Steps } from '@apogee/base'
import { type TopicConfig, TopicConfigSerializeWrapper } from '@apogee/protocol'
import { removeTopics, type TopicRemoval } from '../../topic/remove-topics.ts'
import {
  type ControlLog,
  type ControlRecord,
  decode,
  forAll,
  namesOf,
  type ReplicatedTable,
  ROWS_MAX,
  recordsOf,
  textOf,
  writeChanges,
} from './control-log.ts'
import type { OffsetResets } from './offset-resets.ts'
import type { PreRaftDeletions } from './pre-raft-deletions.ts'

interface Owners extends TopicRemoval {
  offsetResets: OffsetResets
  earlier: Pick<PreRaftDeletions, 'dropped'>
}

/**
 * The topics of a Raft group.
 *
 *     topics         topics that are new or have new settings, in the form of topics.json
 *     topics-gone    names of deleted topics
 */
export class RaftTopics implements ReplicatedTable {
  readonly kinds: ReplicatedTable['kinds'] = {
    topics: { apply: ({ json }) => this.applyTopics(json) },
    'topics-gone': forAll((record) => this.remove(record)),
  }
  /** The end of the last record that deletes topics. Until it is committed, the master's tables still have them. */
  deletionsEnd = 0
  private readonly owners: Owners
  private readonly log: ControlLog
  /** The topics that the snapshot under way has named; null outside of a snapshot. */
  private named: Set<string> | null = null

  constructor(owners: Owners, log: ControlLog) {
    this.owners = owners
    this.log = log
    owners.topics.onChange(({ changed }) => {
      if (log.isRecording()) this.write(changed)
    })
  }

  snapshot(): Iterable<void> {
    return inBatches(this.owners.topics.all(), ROWS_MAX, (topics) => this.write(topics))
  }

  follow(): void {
    this.deletionsEnd = 0
    this.owners.deleted.clearPending(Number.POSITIVE_INFINITY)
  }

  snapshotBegan(): void {
    this.named = new Set()
  }

  /** Deletes topics that an earlier master had made, but that were never committed. */
  *snapshotEnded(): Steps {
    const { topics } = this.owners
    for (const { topicName: name } of topics.all()) {
      if (!this.named!.has(name) && !topics.isSystemTopic(name)) {
        topics.delete([name])
        this.owners.earlier.dropped(name)
      }
      yield
    }
    this.named = null
  }

  /** See RaftTables.deleteTopics. */
  delete(names: readonly string[]): Promise<boolean> {
    const { log } = this
    for (const { json, rows } of recordsOf(log, names, JSON.stringify)) {
      if (!log.write('topics-gone', json)) return Promise.resolve(false)
      this.deletionsEnd = log.end()
      if (!log.isCommitted(this.deletionsEnd))
        this.owners.deleted.addPending(rows, this.deletionsEnd)
    }
    if (log.isCommitted(this.deletionsEnd)) return Promise.resolve(true)
    return new Promise((done) => log.whenCommitted(this.deletionsEnd, done))
  }

  private write(changed: readonly TopicConfig[]): void {
    const { dataVersion } = this.owners.topics
    writeChanges(this.log, 'topics', changed, (rows) => {
      const topicConfigTable = new Map(rows.map((topic) => [topic.topicName, topic]))
      return textOf(TopicConfigSerializeWrapper, { topicConfigTable, dataVersion })
    })
  }

  private applyTopics(json: Buffer): void {
    const rows = decode(TopicConfigSerializeWrapper, json).topicConfigTable
    for (const name of rows.keys()) this.named?.add(name)
    this.owners.topics.applyTopics(rows.values())
  }

  private remove({ end, isLive, json }: ControlRecord): void {
    this.owners.deleted.clearPending(end)
    // At the start the queues may already contain messages of a later topic of the same name. Keep the queues then:
    // recoverTopics finds out whether they are still in use.
    const store = isLive ? this.owners.store : { deleteTopic: () => end }
    const names = namesOf(json)
    // After a crash, the file of the resets can have entries whose offsets are already removed.
    this.owners.offsetResets.forgetTopics(new Set(names))
    removeTopics({ ...this.owners, store }, names, end)
  }
}
