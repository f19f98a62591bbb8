import { inBatches, type Steps } from '@apogee/base'
import {
  MessageRequestModeSerializeWrapper,
  type SetMessageRequestModeRequestBody as Mode,
} from '@apogee/protocol'
import type { MessageRequestModes } from '../../subscription/message-request-modes.ts'
import {
  type ControlLog,
  decode,
  type ReplicatedTable,
  ROWS_MAX,
  textOf,
  writeChanges,
} from './control-log.ts'
import { LegacyRecord } from './legacy-record.ts'

/**
 * How the consumer groups of a Raft group receive messages. The modes of a deleted topic need no record, because each node
 * forgets them with the topic.
 *
 *     modes-set    modes that are new or have changed, in the form of messageRequestMode.json
 *     modes        all modes, in the same form: see LegacyRecord
 */
export class RaftModes implements ReplicatedTable {
  readonly kinds: ReplicatedTable['kinds'] = {
    'modes-set': { apply: ({ json }) => this.applyModes(json) },
    modes: {
      apply: ({ json }) => this.modes.replaceAll(decode(MessageRequestModeSerializeWrapper, json)),
    },
  }
  private readonly modes: MessageRequestModes
  private readonly log: ControlLog
  private readonly legacy: LegacyRecord
  /** `topic@group` of the modes that the snapshot under way has named; null outside of a snapshot. */
  private named: Set<string> | null = null

  constructor(modes: MessageRequestModes, log: ControlLog) {
    this.modes = modes
    this.log = log
    this.legacy = new LegacyRecord(log, 'modes', () =>
      textOf(MessageRequestModeSerializeWrapper, modes.wrapper),
    )
    modes.onChange((changed) => {
      if (!log.isRecording()) return
      this.write(changed)
      this.legacy.changed()
    })
  }

  *snapshot(): Generator<void> {
    yield* inBatches(this.modes.all(), ROWS_MAX, (rows) => this.write(rows))
    this.legacy.changed()
  }

  flush(): void {
    this.legacy.flush()
  }

  snapshotBegan(keeps: readonly string[]): void {
    this.named = keeps.includes('modes-set') ? new Set() : null
  }

  *snapshotEnded(): Steps {
    const { modes, named } = this
    if (named === null) return
    for (const mode of modes.all()) {
      if (!named.has(keyOf(mode))) modes.delete(mode)
      yield
    }
    this.named = null
  }

  private write(changed: readonly Mode[]): void {
    writeChanges(this.log, 'modes-set', changed, (rows) => {
      const byTopic = new Map<string, Map<string, Mode>>()
      for (const mode of rows) {
        const groups = byTopic.get(mode.topic) ?? new Map<string, Mode>()
        byTopic.set(mode.topic, groups.set(mode.consumerGroup, mode))
      }
      return textOf(MessageRequestModeSerializeWrapper, { messageRequestModeMap: byTopic })
    })
  }

  private applyModes(json: Buffer): void {
    const byTopic = decode(MessageRequestModeSerializeWrapper, json).messageRequestModeMap
    const rows = [...byTopic.values()].flatMap((groups) => [...groups.values()])
    for (const mode of rows) this.named?.add(keyOf(mode))
    this.modes.merge(rows)
  }
}

const keyOf = ({ consumerGroup, topic }: Mode): string => `${topic}@${consumerGroup}`
