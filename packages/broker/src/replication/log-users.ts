import type { Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  encodeHeader,
  GetBrokerRuntimeInfoRequestHeader,
  KVTable,
  RequestCode,
} from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { LogUser, MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import { bodyOf } from '../peers/queries.ts'
import type { MasterServices } from './master-services.ts'

/** A replica asks its master at most once in this time. */
const ASK_MS = 10_000
const TIMEOUT_MS = 3000
/** The key of the runtime info by which a master says that its services need no record below this offset. */
const RELEASED_KEY = 'commitLogReleasedBelow'

export interface LogUsersDeps {
  store: Pick<MessageStore, 'commitLog' | 'replication'>
  clock: Clock
  log: Logger
  /** Reaches only brokers that have a copy of this broker's log. */
  replicas: Pick<RemotingClient, 'invoke'>
  masterServices: MasterServices
  /** Null outside of a Raft group. */
  raft: LogUser | null
  /** host:port of this broker's master; null while it is not known. */
  masterAddress: () => string | null
}

/**
 * Decides whether a file of the log is still referenced, by the Raft group or by the services of a master. Only a master
 * can renew records, so a slave or a follower that needs space before its master does asks the master to renew them.
 */
export class LogUsers {
  private readonly config: BrokerConfig
  private readonly deps: LogUsersDeps
  private askedMs = Number.NEGATIVE_INFINITY
  /** The last answer of the master: its services need no record below this offset. */
  private releasedBelow = 0

  constructor(config: BrokerConfig, deps: LogUsersDeps) {
    this.config = config
    this.deps = deps
  }

  /** See MessageStore.releaseBy. */
  readonly find = (end: number, isNeeded: boolean): LogUser | null => {
    const { raft, log, masterServices, store } = this.deps
    const user =
      raft?.release(end, isNeeded) === false ? raft : masterServices.userBelow(end, isNeeded)
    if (user === null || !isNeeded || this.config.values.brokerRole !== 'SLAVE') return user
    void this.askMaster(end)
    // A full device cannot take the records that say so. In a Raft group, this node cannot be elected without them.
    if (user === raft || !store.commitLog.deviceFull || end > this.releasedBelow) return user
    log.warn(
      { event: 'log_file_released_by_master', end },
      'The disk is full and the master no longer needs the oldest commit log file; this replica deletes it before it has copied the renewed records',
    )
    return null
  }

  /** Handles the question of a replica. Returns the lines that the runtime info gets in answer. */
  answer({ releaseBelow }: GetBrokerRuntimeInfoRequestHeader): [string, string][] {
    const { store } = this.deps
    if (releaseBelow === null || this.config.values.brokerRole === 'SLAVE') return []
    const { appended, dispatched, reserveEnd } = store.commitLog
    // The floor of the reserve is for the renewals that free this broker's own disk.
    if (appended >= reserveEnd) return []
    const end = Math.min(releaseBelow, dispatched - (dispatched % store.replication.fileSize))
    return this.find(end, true) === null ? [[RELEASED_KEY, String(end)]] : []
  }

  /** Apache's broker and earlier versions ignore the question: they answer with their runtime info only. */
  private async askMaster(releaseBelow: number): Promise<void> {
    const { clock, log, masterAddress, replicas } = this.deps
    const address = masterAddress()
    if (address === null || clock.monotonicMs() < this.askedMs + ASK_MS) return
    this.askedMs = clock.monotonicMs()
    const fields = encodeHeader(GetBrokerRuntimeInfoRequestHeader, { releaseBelow })
    const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO, fields }
    try {
      const info = bodyOf(await replicas.invoke(address, request, TIMEOUT_MS), KVTable)
      this.releasedBelow = Number(info?.table.get(RELEASED_KEY)) || 0
    } catch (err) {
      this.releasedBelow = 0
      // The warning `log_file_referenced` tells the operator when the file stays because of this.
      log.debug(
        { event: 'log_release_request_failed', master: address, err },
        'The master could not be asked to renew the records of the oldest commit log file; this replica retries',
      )
    }
  }
}
