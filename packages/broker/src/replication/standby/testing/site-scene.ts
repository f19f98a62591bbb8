// Fakes of the broker parts that WriteStop and RoleSwitch use. They record the calls that they receive.
import { silentLogger } from '@apogee/base'
import { sleep } from '@apogee/env'
import { drainPromises, SimClock } from '@apogee/env/sim'
import type { SiteProblem } from '@apogee/protocol'
import { BrokerConfig } from '../../../config/broker-config.ts'
import type { BrokerConfigValues } from '../../../config/config-table.ts'
import type { TopicConfigManager } from '../../../topic/topic-config-manager.ts'
import { RoleSwitch } from '../role-switch.ts'
import type { SiteDeps } from '../site-deps.ts'
import type { SiteNote } from '../site-note.ts'
import { NO_SITE, type SiteFile, type SiteState } from '../site-state.ts'
import { WriteStop } from '../write-stop.ts'

/** The wall time at which a scene begins. */
export const WALL_MS = 1_000_000
export const LOG_END = 500

export function noteOf(fields: Partial<SiteNote> = {}): SiteNote {
  return {
    epoch: 0,
    previousEpoch: 0,
    forkAt: 0,
    role: 'primary',
    otherSites: [],
    address: 'peer:10911',
    site: 'b:9876',
    storeId: 'peer',
    replicaSetId: 'set',
    logEnd: 0,
    fileSize: 0,
    isRaft: false,
    isFollowing: false,
    isSwitching: false,
    source: '',
    sourceFailure: '',
    stateVersion: 0,
    ...fields,
  }
}

class FakeTopic {
  readonly attributes: ReadonlyMap<string, string>

  constructor(attributes: ReadonlyMap<string, string>) {
    this.attributes = attributes
  }

  with({ attributes }: FakeTopic): FakeTopic {
    return new FakeTopic(attributes)
  }
}

/** Returns a table that has only the topic with the mark. */
export function fakeTopics(): TopicConfigManager {
  let topic = new FakeTopic(new Map([['other', 'kept']]))
  const listeners: (() => void)[] = []
  return {
    select: () => topic,
    applyTopics: ([next]: [FakeTopic]) => {
      topic = next
    },
    touch: () => {
      for (const listener of listeners) listener()
    },
    onChange: (listener: () => void) => listeners.push(listener),
  } as unknown as TopicConfigManager
}

export interface FakeRaft {
  node: { term: number; tables: { current: { source: string } }; admission: object }
  tables: { isDoubtful: boolean; appendProgress(): void }
}

export class SiteScene {
  readonly clock: SimClock = new SimClock({ wallStartMs: WALL_MS })
  /** The calls that have an effect, in their order. */
  readonly calls: string[] = []
  readonly warnings: object[] = []
  /** The shortening of each restart, or null. */
  readonly restarts: (object | null)[] = []
  readonly topics: TopicConfigManager
  readonly config: BrokerConfig
  readonly siteFile: { state: SiteState; isStandby: boolean; configured: SiteFile['configured'] }
  readonly log = { appended: LOG_END as number, confirmed: LOG_END as number, isSealed: false }
  readonly store = { hasQueuedMessages: true, lastStoreTimestamp: 7 }
  readonly role = { isMaster: true }
  readonly identity: { replicaSetId: string | null } = { replicaSetId: 'set' }
  readonly divergences: { hasCommonPart: boolean; slave: { from: number } }[] = []
  readonly ha: { raft: FakeRaft | null } = { raft: null }
  readonly peers: Record<'local' | 'remote', string[]> = { local: [], remote: ['remote'] }
  readonly standby = { commonEnd: LOG_END as number }
  readonly writes: WriteStop
  readonly roles: RoleSwitch
  /** The outcomes of the fakes. Draining and saving take 10 ms each. */
  drainProblem: SiteProblem | null = null
  objections: SiteProblem[] = []
  saveError: Error | null = null
  tableError: Error | null = null
  isDurable = true
  isBusy = false
  isPeerSilent = false

  constructor(
    state: Partial<SiteState> = {},
    values: Partial<BrokerConfigValues> = {},
    topics: TopicConfigManager = fakeTopics(),
  ) {
    const isStandby = state.role === 'standby'
    this.topics = topics
    const change = async (
      _: unknown,
      edit: (state: SiteState) => Partial<SiteState>,
    ): Promise<void> => {
      await sleep(this.clock, 10)
      if (this.saveError !== null) throw this.saveError
      this.siteFile.state = { ...this.siteFile.state, ...edit(this.siteFile.state) }
      this.calls.push('save site')
    }
    const siteFile = { state: { ...NO_SITE, ...state }, isStandby, change }
    this.siteFile = { ...siteFile, configured: 'master' }
    const deps = this.fakeDeps(values)
    this.config = deps.config
    this.writes = new WriteStop(deps)
    const drain = async ({ epoch }: { epoch: number }): Promise<SiteProblem | null> => {
      this.calls.push(`drain ${epoch}`)
      await sleep(this.clock, 10)
      return this.drainProblem
    }
    const exchange = (peer: string): Promise<void> => {
      this.calls.push(`tell ${peer}`)
      return sleep(this.clock, this.isPeerSilent ? 60_000 : 10)
    }
    this.roles = new RoleSwitch(deps, {
      peers: Object.assign(this.peers, { exchange }),
      standby: isStandby
        ? Object.assign(this.standby, { drain, objections: () => this.objections })
        : null,
      writes: this.writes,
    } as unknown as ConstructorParameters<typeof RoleSwitch>[1])
  }

  get state(): SiteState {
    return this.siteFile.state
  }

  joinRaft(): FakeRaft {
    const admission = { witnesses: { acceptLoss: this.records('overrule witness') } }
    this.ha.raft = {
      node: { term: 1, tables: { current: { source: 'master' } }, admission },
      tables: { isDoubtful: false, appendProgress: this.records('append progress') },
    }
    return this.ha.raft
  }

  runFor(ms: number): Promise<void> {
    return this.clock.runForAsync(ms, drainPromises)
  }

  /** Advances the clock by `ms`. Resolves to the promise's value, to its error message, or to `pending`. */
  async outcome<T>(promise: Promise<T>, ms = 100): Promise<T | string> {
    let outcome: T | string = 'pending'
    void promise
      .catch((error: Error) => error.message)
      .then((value) => {
        outcome = value
      })
    await this.runFor(ms)
    return outcome
  }

  private records(call: string): () => void {
    return () => void this.calls.push(call)
  }

  private fakeDeps(values: Partial<BrokerConfigValues>): SiteDeps {
    const { calls, clock, log, role, siteFile, topics } = this
    const saveTables = (): Promise<Error | null> => {
      calls.push('save tables')
      return Promise.resolve(this.tableError)
    }
    const whenDurable = (done: (isDurable: boolean) => void): void => {
      calls.push('sync log')
      done(this.isDurable)
    }
    const replication = Object.assign(log, { minOffset: 0, written: 0 })
    return {
      config: BrokerConfig.of({ brokerIP2: '10.2.0.1', haListenPort: 10_912, ...values }),
      env: { clock },
      log: { ...silentLogger, warn: (fields: object) => this.warnings.push(fields) },
      siteFile,
      topics,
      role,
      identity: this.identity,
      logBreaks: { addFork: (at: number) => calls.push(`fork at ${at}`) },
      store: Object.assign(this.store, { commitLog: log, replication, whenDurable }),
      ha: Object.assign(this.ha, {
        slave: { stop: this.records('stop log copy') },
        conflicts: { divergences: this.divergences },
      }),
      slave: { stop: this.records('stop table copy') },
      files: { topics: { saveSoon: saveTables } },
      flush: async () => [await saveTables()].filter((error) => error !== null),
      masterServices: {
        finishWork: () => !this.isBusy,
        suspend: (isSuspended: boolean) => calls.push(isSuspended ? 'suspend' : 'resume'),
      },
      restart: (shortening?: object) => this.restarts.push(shortening ?? null),
    } as unknown as SiteDeps
  }
}
