import { GroupTable } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type {
  MessageRequestModeSerializeWrapper,
  SetMessageRequestModeRequestBody,
} from '@apogee/protocol'
import type { BrokerConfig } from '../config/broker-config.ts'
import { DataVersion } from '../versions/data-version.ts'

type Mode = SetMessageRequestModeRequestBody

/**
 * How groups receive the messages of topics, by pull or by POP, where an operator has decided that. Limit: offsetsMax.
 * Java: MessageRequestModeManager.
 */
export class MessageRequestModes {
  readonly dataVersion: DataVersion
  private readonly config: BrokerConfig
  private readonly modes = new GroupTable<Mode>()
  private readonly listeners: ((changed: readonly Mode[]) => void)[] = []

  constructor(config: BrokerConfig, { clock }: { clock: Clock }) {
    this.config = config
    this.dataVersion = new DataVersion(clock)
  }

  /** Calls `listener` after every change, with the modes that `set` or `merge` has stored. */
  onChange(listener: (changed: readonly Mode[]) => void): void {
    this.listeners.push(listener)
  }

  find(topic: string, group: string): Mode | undefined {
    return this.modes.get(topic, group)
  }

  /** Returns false when there are too many modes already. */
  set(mode: Mode): boolean {
    const isNew = this.find(mode.topic, mode.consumerGroup) === undefined
    if (isNew && this.modes.size >= this.config.values.offsetsMax) return false
    this.merge([mode])
    return true
  }

  /** Stores modes without a limit, for those that a master has accepted. */
  merge(modes: readonly Mode[]): void {
    for (const mode of modes) this.modes.set(mode.topic, mode.consumerGroup, mode)
    this.notifyListeners(modes)
  }

  /** Yields all modes. The table may change in between: a mode that was removed meanwhile is left out. */
  *all(): Generator<Mode> {
    for (const groups of this.modes.topics.values()) yield* groups.values()
  }

  delete({ consumerGroup, topic }: Mode): void {
    if (this.find(topic, consumerGroup) === undefined) return
    this.modes.delete(topic, consumerGroup)
    this.notifyListeners()
  }

  /** Forgets the modes of deleted topics. */
  forget(topics: readonly string[]): void {
    const before = this.modes.size
    for (const topic of topics) this.modes.delete(topic, null)
    if (this.modes.size < before) this.notifyListeners()
  }

  /** Forgets the modes of deleted groups. */
  forgetGroups(groups: readonly string[]): void {
    const before = this.modes.size
    for (const group of groups) this.modes.delete(null, group)
    if (this.modes.size < before) this.notifyListeners()
  }

  /** The whole table, as files and other brokers have it. It must not be modified. */
  get wrapper(): MessageRequestModeSerializeWrapper {
    return { messageRequestModeMap: this.modes.topics as Map<string, Map<string, Mode>> }
  }

  /** Takes over the table of a file. */
  load({ messageRequestModeMap }: MessageRequestModeSerializeWrapper): void {
    this.modes.delete(null, null)
    for (const [topic, groups] of messageRequestModeMap) {
      for (const [group, mode] of groups) this.modes.set(topic, group, mode)
    }
  }

  /** Takes over the whole table of a master. */
  replaceAll(wrapper: MessageRequestModeSerializeWrapper): void {
    this.load(wrapper)
    this.notifyListeners()
  }

  private notifyListeners(changed: readonly Mode[] = []): void {
    this.dataVersion.next()
    for (const listener of this.listeners) listener(changed)
  }
}
