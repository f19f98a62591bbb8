import type { Clock } from '@apogee/env'
import type {
  MessageRequestModeSerializeWrapper,
  SetMessageRequestModeRequestBody,
} from '@apogee/protocol'
import type { BrokerConfig } from '../config/broker-config.ts'
import { DataVersion } from '../versions/data-version.ts'

type Mode = SetMessageRequestModeRequestBody
type Modes = MessageRequestModeSerializeWrapper['messageRequestModeMap']

/**
 * How groups receive the messages of topics, by pull or by POP, where an operator has decided that. Limit: offsetsMax.
 * Java: MessageRequestModeManager.
 */
export class MessageRequestModes {
  readonly dataVersion: DataVersion
  private readonly config: BrokerConfig
  private modes: Modes = new Map()
  private size = 0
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
    return this.modes.get(topic)?.get(group)
  }

  /** Returns false when there are too many modes already. */
  set(mode: Mode): boolean {
    const isNew = this.find(mode.topic, mode.consumerGroup) === undefined
    if (isNew && this.size >= this.config.values.offsetsMax) return false
    this.merge([mode])
    return true
  }

  /** Stores modes without a limit, for those that a master has accepted. */
  merge(modes: readonly Mode[]): void {
    for (const mode of modes) {
      const groups = this.modes.get(mode.topic) ?? new Map<string, Mode>()
      if (!groups.has(mode.consumerGroup)) this.size++
      this.modes.set(mode.topic, groups.set(mode.consumerGroup, mode))
    }
    this.notifyListeners(modes)
  }

  /** Yields all modes. The table may change in between: a mode that was removed meanwhile is left out. */
  *all(): Generator<Mode> {
    for (const groups of this.modes.values()) yield* groups.values()
  }

  delete({ consumerGroup, topic }: Mode): void {
    const groups = this.modes.get(topic)
    if (groups?.delete(consumerGroup) !== true) return
    if (groups.size === 0) this.modes.delete(topic)
    this.size--
    this.notifyListeners()
  }

  /** Removes the modes for which `isRetained` returns false. */
  retain(isRetained: (mode: Mode) => boolean): void {
    const before = this.size
    for (const [topic, groups] of this.modes) {
      for (const [group, mode] of groups) if (!isRetained(mode) && groups.delete(group)) this.size--
      if (groups.size === 0) this.modes.delete(topic)
    }
    if (this.size < before) this.notifyListeners()
  }

  /** Forgets the modes of deleted topics. */
  forget(topics: readonly string[]): void {
    const before = this.size
    for (const topic of topics) {
      this.size -= this.modes.get(topic)?.size ?? 0
      this.modes.get(topic)?.clear()
      this.modes.delete(topic)
    }
    if (this.size < before) this.notifyListeners()
  }

  /** Forgets the modes of deleted groups. */
  forgetGroups(groups: readonly string[]): void {
    if (groups.length > 0) this.retain(({ consumerGroup }) => !groups.includes(consumerGroup))
  }

  /** The whole table, as files and other brokers have it. */
  get wrapper(): MessageRequestModeSerializeWrapper {
    return { messageRequestModeMap: this.modes }
  }

  /** Takes over the table of a file. */
  load({ messageRequestModeMap }: MessageRequestModeSerializeWrapper): void {
    this.modes = messageRequestModeMap
    this.size = [...this.modes.values()].reduce((sum, groups) => sum + groups.size, 0)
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
