import type { Clock, Timer } from '@apogee/env'
import type { StoreClaim } from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import type { StoreIdentity } from '../versions/store-identity.ts'

/** Time from a write to the check whether it was the first message, which has to reach its queue. */
const DISPATCH_MS = 50

export interface OwnClaimDeps {
  config: BrokerConfig
  clock: Clock
  identity: StoreIdentity
  topics: TopicConfigManager
  store: MessageStore
}

/** The facts with which this broker claims its brokerId: see StoreClaim. */
export class OwnClaim {
  /** Called when the NameServers must hear of a change: the store has got its first message. */
  onChange: () => void = () => {}
  private readonly deps: OwnClaimDeps
  private readonly unwatch: () => void
  private servingSinceMs: number | null = null
  private hasHadMessages = false
  private timer: Timer | null = null

  constructor(deps: OwnClaimDeps) {
    this.deps = deps
    this.unwatch = deps.store.replication.onProgress(() => {
      this.timer ??= deps.clock.after(DISPATCH_MS, () => this.checkFirstMessage())
    })
  }

  get current(): StoreClaim {
    const { clock, config, identity, topics } = this.deps
    const { servingSinceMs } = this
    return {
      storeId: identity.storeId,
      replicaSetId: identity.replicaSetId,
      hasMessages: this.hasMessages,
      stateVersion: topics.dataVersion.stateVersion,
      servingMs: servingSinceMs === null ? null : Math.round(clock.monotonicMs() - servingSinceMs),
      isElected: config.values.enableDLegerCommitLog,
    }
  }

  /** Whether the store has ever had a message. The log of a Raft group also has control records, which are in no queue. */
  get hasMessages(): boolean {
    const { config, store } = this.deps
    this.hasHadMessages ||=
      store.maxPhysicalOffset > 0 &&
      (!config.values.enableDLegerCommitLog || store.hasQueuedMessages)
    return this.hasHadMessages
  }

  /** Records whether this broker is the registered master of its name. */
  setServing(isServing: boolean): void {
    if (isServing) this.servingSinceMs ??= this.deps.clock.monotonicMs()
    else this.servingSinceMs = null
  }

  /** Called before the store closes. */
  stop(): void {
    this.unwatch()
    this.timer?.cancel()
  }

  private checkFirstMessage(): void {
    this.timer = null
    if (!this.hasMessages) return
    this.unwatch()
    this.onChange()
  }
}
