import { type Env, sleep } from '@apogee/env'
import { type PeerTrust, TailFetcher, type TailSource } from '@apogee/ha'
import {
  type HandlerRegistry,
  hostAndPort,
  parseAddress,
  type RemotingClient,
} from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerOuterApi } from '../name-servers/broker-outer-api.ts'
import type { BrokerAddresses } from '../name-servers/registration.ts'
import type { PeerClient } from '../peers/peer-client.ts'
import type { TableFile } from '../persist/table-file.ts'
import type { DataVersionFields } from '../versions/data-version.ts'
import { lostTailOptions, storeNoteOf } from './ha-options.ts'
import { haPortFailure } from './ha-services.ts'
import { hasExpiredAt, OUTDATED_MASTER } from './log-conflicts.ts'
import type { RecordCopies } from './record-copies.ts'
import { recoveryHandlers } from './recovery-handlers.ts'
import type { PendingTailRecovery } from './replica-state.ts'
import {
  BROKER_TIMEOUT_MS,
  type StoreFacts,
  type Survey,
  surveyReplicas,
} from './replica-survey.ts'
import type { Shortening } from './shortening/plan-shortening.ts'
import { MasterTables } from './slave/master-tables.ts'
import { planTailRecovery, type TailRecoveryPlan } from './tail-recovery-plan.ts'
import {
  recoverTablesFromSlave,
  type SlaveTables,
  type TableStanding,
  type TailRecoveryOwners,
} from './tail-recovery-tables.ts'
import { TailRepair } from './tail-repair.ts'

/** How long a master waits for the NameServers: one that expects slaves, and one whose store knows of none. */
const SURVEY_MS = 3000
const LONE_SURVEY_MS = 700
/** How long a master waits for the slave that an operator has chosen, when haTakeBackTimeout is 0. */
const CHOSEN_WAIT_MS = 30_000
/** Pause before a master asks again for the tables of a slave. */
const TABLES_AGAIN_MS = 500

export interface TailRecoveryDeps extends TailRecoveryOwners {
  env: Env
  trust: PeerTrust
  client: RemotingClient
  peers: PeerClient
  outer: BrokerOuterApi
  files: { readonly replicaState: TableFile }
  /** Writes all tables, and resolves to the errors. */
  flush: () => Promise<Error[]>
  advertised: {
    isOwn(address: string): boolean
    registered(haPort: number): BrokerAddresses
  }
  /** See RecoveryReport. */
  endMissing: boolean
  copies: RecordCopies
  /**
   * Serves the handlers on the main port, where slaves ask which protocol the master speaks. Resolves to a function that
   * ends this.
   */
  answer: (registry: HandlerRegistry) => Promise<() => Promise<void>>
}

export interface TailRecoveryResult {
  /** Whether the master may restart for a slave that turns out to be ahead. False when that has just been of no use. */
  readonly recoversTail: boolean
  /** A change of the log that needs a restart in place before the master can serve. */
  readonly truncation: Shortening | null
  /** The replication port that the NameServers were told, which must stay even if the system has chosen it. */
  readonly haPort: number | null
}

/** A slave whose log the master has in full, so that its tables fit the master's log. */
interface TableSource {
  readonly brokerId: number
  /** The end of the slave's log. */
  readonly end: number
  /** Its main port may be at any of these. */
  readonly addresses: readonly string[]
  readonly store: Pick<StoreFacts, 'replicaSetId' | 'storeId'> | null
}

/**
 * Brings a starting master up to its slaves, before it serves anybody. A master cannot know that its store is older than
 * theirs: a restored backup and an empty volume look like any other store. So it asks at every start, copies the part by
 * which a slave's log continues its own, and then merges that slave's tables.
 */
export class TailRecovery {
  private readonly config: BrokerConfig
  private readonly deps: TailRecoveryDeps
  private readonly pending: PendingTailRecovery | null
  /** The version of the topics before the registration at the NameServers raises it. */
  private readonly loaded: DataVersionFields
  private readonly startEnd: number
  private readonly waitMs: number
  private readonly held: TailSource[] = []
  private hasMetLonger = false
  private haPort: number | null = null

  constructor(config: BrokerConfig, deps: TailRecoveryDeps) {
    const { counter, stateVersion, timestamp } = deps.topics.dataVersion
    this.config = config
    this.deps = deps
    this.pending = deps.replicaState.tailRecovery
    this.loaded = { counter, stateVersion, timestamp }
    this.startEnd = deps.store.maxPhysicalOffset
    this.waitMs = config.values.haTakeBackTimeout || (this.pending?.isChosen ? CHOSEN_WAIT_MS : 0)
  }

  /** Rejects when a port cannot be listened on, or the log has failed. */
  async run(): Promise<TailRecoveryResult> {
    const { config, deps, pending } = this
    const { replicaState } = deps
    if (this.waitMs === 0) return await this.finish([], false)
    const survey = await this.survey()
    // A slave can be tied to this broker by haMasterAddress. Another restart for it would end here again.
    if (survey.hasOtherMaster)
      return { recoversTail: pending === null, truncation: null, haPort: null }
    const later = survey.slaves.find(
      ({ facts }) => facts !== null && (hasExpiredAt(facts, deps) || this.startsInside(facts)),
    )
    if (later !== undefined && !pending?.isChosen) {
      replicaState.beginTailRecovery({ brokerId: later.brokerId, isChosen: false })
      await deps.files.replicaState.saveSoon()
      return {
        recoversTail: true,
        truncation: OUTDATED_MASTER,
        haPort: null,
      }
    }
    this.warnOfApache(survey)
    const hasReplicaSet = deps.identity.replicaSetId !== null
    const facts = { ...deps, known: replicaState.slaves, end: this.startEnd, hasReplicaSet }
    // A master with a damaged table waits for its slaves as if it had lost the end of its log.
    const endMissing = deps.endMissing || deps.repairs.isDue
    const plan = planTailRecovery(config.values, {
      ...facts,
      endMissing,
      pending,
      survey,
      waitMs: this.waitMs,
    })
    const missing = plan === null ? [] : await this.copyLog(plan, survey)
    const source = this.tableSource(survey)
    if (source !== null) await this.copyTables(source)
    if (this.hasCopied) this.copyLosses()
    if (this.hasCopied || source !== null) this.copySkips()
    const madeNoProgress = pending !== null && this.hasMetLonger && !this.hasCopied
    return await this.finish(missing, !madeNoProgress && config.values.haTakeBackTimeout > 0)
  }

  /**
   * Whether this log is empty and its start offset lies inside a slave's log. Appending from that offset would then leave
   * out the beginning of the slave's log.
   */
  private startsInside({ end, isApogee, minOffset }: StoreFacts): boolean {
    const start = this.deps.store.minPhysicalOffset
    return isApogee && start === this.startEnd && minOffset < start && start < end
  }

  private get hasCopied(): boolean {
    return this.deps.store.maxPhysicalOffset > this.startEnd
  }

  private survey(): Promise<Survey> {
    const { advertised, client, env, replicaState } = this.deps
    const isSync = this.config.values.brokerRole === 'SYNC_MASTER'
    const expectsSlaves = isSync || this.pending !== null || Boolean(replicaState.slaves?.length)
    const timeoutMs = Math.min(this.waitMs, expectsSlaves ? SURVEY_MS : LONE_SURVEY_MS)
    return surveyReplicas(this.config, { advertised, client, clock: env.clock }, timeoutMs)
  }

  private warnOfApache({ slaves }: Survey): void {
    for (const { address, facts } of slaves) {
      if (facts === null || facts.isApogee || facts.end <= this.startEnd) continue
      const fields = { slave: address, slaveEnd: facts.end, end: this.startEnd }
      this.deps.log.error(
        { event: 'ha_apache_slave_ahead', code: 'HA_MASTER_BEHIND', ...fields },
        'An Apache RocketMQ slave has a longer commit log, which it cannot send to this master; to keep those messages, stop this master and make that slave the master',
      )
    }
  }

  /** Resolves to the slaves that were waited for in vain. */
  private async copyLog(plan: TailRecoveryPlan, survey: Survey): Promise<readonly number[]> {
    const { answer, copies, endMissing, env, log, outer, store } = this.deps
    const { ahead, known, waitMs } = plan
    const isExpected = endMissing || ahead.size > 0
    const slaves = known && [...new Set([...known, ...ahead.keys()])]
    log[isExpected ? 'warn' : 'info'](
      { event: 'ha_tail_recovery_started', slaves, waitMs },
      'Slaves may have messages that this master lacks; the master waits for them and copies those messages before serving clients',
    )
    const addressesOf = (slave: TailSource): string[] => mainAddresses(slave, survey.slaves)
    const damage = new TailRepair({ clock: env.clock, store, copies, addressesOf })
    const done = await answer(recoveryHandlers({ store: damage, config: this.config }))
    await store.setReplica(true)
    const search = this.lostTail(plan, damage)
    const unlisten = outer.onAnswer(() => {
      if (outer.successors.length > 0) search.finish()
    })
    const report = await search.run().catch((error: Error) => error)
    unlisten()
    await done()
    if (report instanceof Error) throw haPortFailure(this.config.values, report)
    const { taken, missing } = report
    await store.setReplica(false)
    if (missing.length === 0)
      log.info(
        { event: 'ha_tail_recovery_finished', taken },
        'Tail recovery has compared the commit log with the slaves, and copied what this master lacked',
      )
    else {
      log[isExpected ? 'error' : 'warn'](
        { event: 'ha_tail_recovery_incomplete', taken, missing },
        'Tail recovery finished without a response from some slaves; if one of them has more messages and this master accepts sends first, the commit logs will diverge',
      )
    }
    return missing
  }

  /** Consumers can still return with positions from before a loss that only the slaves remember. */
  private copyLosses(): void {
    for (const { store } of this.held) this.deps.logBreaks.adopt(store?.losses ?? [], this.startEnd)
  }

  /**
   * Adopts the slaves' skipped ranges and forks. Consumers may have skipped messages while those were missing, and a slave
   * may have the only record of the skipped range or of the rewind that followed.
   */
  private copySkips(): void {
    const { logBreaks, missingLog, store } = this.deps
    for (const slave of this.held) {
      missingLog.adopt(slave.store?.skipped ?? [], store)
      logBreaks.adoptForks(slave.store?.losses ?? [], store.minPhysicalOffset)
    }
  }

  private lostTail(plan: TailRecoveryPlan, damage: TailRepair): TailFetcher {
    const { values } = this.config
    const { env, log, outer, replicaState, store } = this.deps
    const options = { ...lostTailOptions(values, plan), trust: this.deps.trust }
    return new TailFetcher(options, {
      env,
      log,
      replication: store.replication,
      storeNote: () => storeNoteOf(this.deps, '', false),
      damage,
      onListening: (port) => {
        this.haPort = port
        outer.announce(this.deps.advertised.registered(port))
      },
      onLonger: ({ brokerId }) => {
        this.hasMetLonger = true
        if (replicaState.tailRecovery === null)
          replicaState.beginTailRecovery({ brokerId, isChosen: false })
      },
      onHeld: (slave) => this.held.push(slave),
    })
  }

  private tableSource({ slaves }: Survey): TableSource | null {
    const { identity, repairs, store } = this.deps
    const end = store.maxPhysicalOffset
    const hasLostTables = identity.replicaSetId === null || repairs.isDue
    // An empty slave that has never followed a master has no tables to give.
    const compared =
      this.held.find((one) => one.end === end && (end > 0 || one.store?.replicaSetId)) ??
      // For a master that has lost its tables, those of a slave that lags are better than none.
      this.held.find((one) => hasLostTables && one.store?.replicaSetId)
    if (compared !== undefined) {
      return { ...compared, addresses: mainAddresses(compared, slaves) }
    }
    if (this.pending?.isChosen) return null
    // Without a comparison, only the replica set says that a log of the same length is the same log.
    const equal = slaves.find(({ facts }) => {
      if (facts?.end !== end || facts.replicaSetId === null) return false
      return end === 0 || facts.replicaSetId === identity.replicaSetId
    })
    return equal ? { ...equal, end, addresses: [equal.address], store: equal.facts } : null
  }

  private standingTo({ store }: TableSource): TableStanding {
    const { endMissing, identity, repairs } = this.deps
    if (this.pending?.isChosen) return 'replaced'
    const { replicaSetId } = identity
    const hasSkippedLog = this.startEnd < this.deps.store.minPhysicalOffset
    if (hasSkippedLog && replicaSetId !== null && store?.replicaSetId === replicaSetId)
      return 'expired'
    if (this.pending !== null) return 'older'
    if ((store?.replicaSetId ?? replicaSetId) !== replicaSetId) return 'older'
    if (!this.hasCopied) return repairs.isDue ? 'lost-end' : 'equal'
    return endMissing ? 'lost-end' : 'older'
  }

  /** Tries for `waitMs` if the master is known to be older, and otherwise once. */
  private async copyTables(source: TableSource): Promise<void> {
    const { env, identity, log, replicaState } = this.deps
    const { clock } = env
    const { brokerId, store } = source
    const standing = this.standingTo(source)
    const endMs = clock.monotonicMs() + (standing === 'equal' ? 0 : this.waitMs)
    for (;;) {
      try {
        const isMerged = await recoverTablesFromSlave(
          this.deps,
          await this.connectToSlave(source),
          standing,
          this.loaded,
        )
        await this.deps.repairs.end(true)
        if (isMerged)
          log.info(
            { event: 'ha_tables_recovered', brokerId, standing },
            'The master has merged the topics, groups and offsets of a slave into its own',
          )
        break
      } catch (err) {
        if (clock.monotonicMs() >= endMs || source.addresses.length === 0) {
          const level = standing === 'equal' ? 'warn' : 'error'
          log[level](
            { event: 'ha_table_recovery_failed', code: 'HA_TABLES_NOT_TAKEN', brokerId, err },
            'The master could not copy the tables of its slave; its topics, groups and offsets may be older than its commit log',
          )
          break
        }
      }
      await sleep(clock, TABLES_AGAIN_MS)
    }
    if (store?.replicaSetId) identity.join(store.replicaSetId)
    replicaState.follows(brokerId, source.end)
  }

  /** Returns the tables at the address that has the store whose log was compared. */
  private async connectToSlave({ addresses, brokerId, store }: TableSource): Promise<SlaveTables> {
    const { env, peers } = this.deps
    const { brokerClusterName: clusterName, brokerName } = this.config.values
    const slave = { clusterName, brokerName, brokerId, storeId: store?.storeId ?? null }
    const client = peers.to(() => slave)
    for (const address of addresses) {
      const found = await peers.verify(address, slave, BROKER_TIMEOUT_MS).catch(() => null)
      if (found === null) continue
      const tables = new MasterTables(address, { client, clock: env.clock })
      return { tables, hasDeletionRecords: found.peer.claim.storeId !== null }
    }
    throw new Error(`the slave's main port does not respond (tried: ${addresses.join(', ')})`)
  }

  /** Ends the tail recovery once its results are on disk. After a crash before that, the slaves are asked again. */
  private async finish(
    missing: readonly number[],
    recoversTail: boolean,
  ): Promise<TailRecoveryResult> {
    const { files, replicaState, store } = this.deps
    const result = { recoversTail, truncation: null, haPort: this.haPort }
    if (replicaState.tailRecovery !== null) {
      await new Promise((resolve) => store.whenDurable(resolve))
      if ((await this.deps.flush()).length > 0) return result
    }
    // Without a table this start fails, and the next one must wait for the same slaves. They may also have the only copy
    // of a damaged range.
    const needsSlaves = this.deps.repairs.unusable.length > 0 || store.lacksRecords
    replicaState.endTailRecovery(needsSlaves ? [] : missing, store.maxPhysicalOffset)
    if ((await files.replicaState.saveSoon()) === null) store.clearEndMissing()
    return result
  }
}

/** Returns the addresses at which the main port of a connected slave may be. */
function mainAddresses({ brokerId, host, store }: TailSource, slaves: Survey['slaves']): string[] {
  const listed = slaves.filter((one) => one.brokerId === brokerId).map((one) => one.address)
  const forClients = store?.address ? [...listed, store.address] : listed
  // This master may be unable to reach the network of the clients.
  const ports = forClients.flatMap((address) => parseAddress(address)?.port ?? [])
  return [...new Set([...forClients, ...ports.map((port) => hostAndPort(host, port))])]
}
