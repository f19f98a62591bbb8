import type { Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import type { HaProtocol, HaSlaveStatus, HaTarget } from '@apogee/ha'
import { KVTable, RequestCode } from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { MasterAddresses } from '../../name-servers/known-master.ts'
import { mismatch } from '../../peers/addressee.ts'
import { askIdentity } from '../../peers/peer-identity.ts'
import { bodyOf } from '../../peers/queries.ts'
import { logRangeOf } from '../apache-master-log.ts'
import { APOGEE_HA_VERSION } from '../replication-info.ts'
import {
  decideTarget,
  type TargetDecision,
  type TargetFacts,
  type TargetProblem,
  targetProblems,
} from './core/ha-target.ts'

const ASK_TIMEOUT_MS = 3000
/** Pause before the slave asks again when the master has not told which protocol it speaks. */
const ASK_AGAIN_MS = 1000
/**
 * A master may tell its protocol, and refuse the slave all the same. The first pause after that; each further one is twice
 * as long, up to ASK_AGAIN_MS.
 */
const REFUSED_MS = 20
/** When connecting to the replication port fails for this long, the port may belong to another broker by now. */
const CONNECTING_MAX_MS = 10_000
/** A slave that has its protocol for this long, and follows, is accepted. */
const FOLLOWS_MS = 5000
/** How long an answer counts with which the slave cannot follow. The master may be replaced or configured anew. */
const UNFIT_MAX_MS = 10_000

/** The answers of a master to the questions of a MasterLink. */
interface MasterAnswer {
  readonly masterAddr: string
  readonly protocol: HaProtocol
  /** Why the slave must not copy this broker's log in Apache's protocol, which checks nothing itself. */
  readonly unfit: TargetFacts['unfit']
  readonly log: HaTarget['log']
  /** Time of the answer. */
  readonly atMs: number
}

/** Copies the log of a master. */
export interface LogFollower {
  follow(target: HaTarget | null): void
  readonly status: Pick<HaSlaveStatus, 'state' | 'masterOffset' | 'problem'>
}

export interface MasterLinkDeps {
  client: Pick<RemotingClient, 'invoke'>
  clock: Clock
  log: Logger
  replication: LogFollower
  /** Returns the master's addresses as the NameServers report them. */
  master: () => MasterAddresses | null
  /** See lacksEndOf. */
  lacksOwnEnd?: (address: string, runtime: ReadonlyMap<string, string>) => Promise<boolean>
}

/**
 * Decides from which replication port a slave copies the log, and in which protocol. After each lost connection, it asks
 * the master for its protocol again, because another broker may have taken over the address. Java:
 * BrokerController.updateMasterHAServerAddr…
 */
export class MasterLink {
  private readonly config: BrokerConfig
  private readonly deps: MasterLinkDeps
  private answered: MasterAnswer | null = null
  /** Whether replication has been connected since the master named its protocol. */
  private wasConnected = false
  private asking = ''
  /** How often this master has named its protocol since the slave has followed it for FOLLOWS_MS. */
  private named = { masterAddr: '', times: 0 }
  private current: TargetProblem | null = null
  private timer: Timer | null = null
  private isStopped = false

  constructor(config: BrokerConfig, deps: MasterLinkDeps) {
    this.config = config
    this.deps = deps
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  /** Why replication cannot start although there is a master; null when nothing is wrong. */
  get problem(): { code: string; message: string } | null {
    const { current: code } = this
    return code === null ? null : { code, message: targetProblems[code] }
  }

  /** Decides again. Called when the NameServers have news, and when replication may have changed its state. */
  reconcileTarget(): void {
    if (this.isStopped) return
    this.expireIdentity()
    const decision = this.decide()
    this.report(decision)
    if (decision.kind === 'follow') {
      const { address, protocol } = decision
      const log = this.answered?.log
      const facts = this.answered === null ? { isUnidentified: true as const } : log && { log }
      this.deps.replication.follow({ address, protocol, ...facts })
      return
    }
    this.deps.replication.follow(null)
    if (decision.kind === 'ask') this.ask(decision.masterAddr)
  }

  /** Forgets the master's protocol when another broker may have taken over its address. */
  private expireIdentity(): void {
    if (this.answered === null) return
    const { problem, state } = this.deps.replication.status
    const sinceMs = this.deps.clock.monotonicMs() - this.answered.atMs
    if (state === 'handshake' || state === 'checking' || state === 'following') {
      this.wasConnected = true
      // A slave that cannot take what the master sends follows for a moment each time.
      if (state === 'following' && sinceMs > FOLLOWS_MS) this.named.times = 0
    } else if (state === 'connecting') {
      if (this.wasConnected || sinceMs > CONNECTING_MAX_MS) this.answered = null
    } else if (sinceMs > UNFIT_MAX_MS) {
      const isUnfit = state === 'idle' || problem?.code === 'HA_PROTOCOL_MISMATCH'
      if (isUnfit) this.answered = null
    }
  }

  private decide(): TargetDecision {
    const { haMasterAddress, haPeerProtocol, haSharedSecret } = this.config.values
    const master = this.deps.master()
    const masterAddr = master?.masterAddr ?? null
    const isSame = this.answered !== null && this.answered.masterAddr === masterAddr
    return decideTarget({
      masterAddr,
      haServerAddr: master?.haServerAddr ?? '',
      haMasterAddress,
      haPeerProtocol,
      hasSecret: haSharedSecret !== '',
      answered: isSame ? this.answered!.protocol : null,
      unfit: isSame ? this.answered!.unfit : null,
    })
  }

  private ask(masterAddr: string): void {
    if (this.asking === masterAddr) return
    this.asking = masterAddr
    this.timer?.cancel()
    if (this.named.masterAddr !== masterAddr) this.named = { masterAddr, times: 0 }
    const { times } = this.named
    if (times < 2) return this.request(masterAddr)
    const pauseMs = Math.min(ASK_AGAIN_MS, REFUSED_MS * 2 ** (times - 2))
    this.timer = this.deps.clock.after(pauseMs, () => this.request(masterAddr))
  }

  private request(masterAddr: string): void {
    this.identify(masterAddr).then(
      (answer) => this.onIdentified(answer),
      (error: Error) => this.onIdentifyFailed(masterAddr, error.message),
    )
  }

  private async identify(masterAddr: string): Promise<MasterAnswer> {
    const { client, clock } = this.deps
    const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO }
    const response = await client.invoke(masterAddr, request, ASK_TIMEOUT_MS)
    const info = bodyOf(response, KVTable)
    if (info === null) throw new Error(`answer ${response.code}`)
    const protocol = info.table.has(APOGEE_HA_VERSION) ? 'apogee' : 'apache'
    const isChecked = protocol === 'apogee' && this.config.values.haPeerProtocol !== 'apache'
    const unfit = isChecked ? null : await this.unfitness(masterAddr, info.table)
    const log = protocol === 'apache' ? logRangeOf(info.table) : undefined
    return { masterAddr, protocol, log, unfit, atMs: clock.monotonicMs() }
  }

  /**
   * Compares what the handshake of Apogee's protocol would compare. In Apache's, another size of the files would not show
   * before the master has filled its first file, and another broker not at all to an empty slave.
   */
  private async unfitness(
    masterAddr: string,
    runtime: ReadonlyMap<string, string>,
  ): Promise<TargetFacts['unfit']> {
    const { brokerClusterName: clusterName, brokerName } = this.config.values
    const peer = await askIdentity(this.deps.client, masterAddr, ASK_TIMEOUT_MS)
    if (mismatch({ clusterName, brokerName, brokerId: 0 }, peer) !== null)
      return 'HA_IDENTITY_WRONG'
    const { mappedFileSizeCommitLog: fileSize } = this.config.values
    if ((peer.fileSize ?? fileSize) !== fileSize) return 'HA_FILE_SIZE_DIFFERS'
    return (await this.deps.lacksOwnEnd?.(masterAddr, runtime)) ? 'HA_DIVERGED_TOO_FAR' : null
  }

  private onIdentified(answer: MasterAnswer): void {
    if (this.asking !== answer.masterAddr) return
    this.asking = ''
    this.wasConnected = false
    this.named.times++
    this.answered = answer
    this.reconcileTarget()
  }

  private onIdentifyFailed(masterAddr: string, reason: string): void {
    if (this.asking !== masterAddr || this.isStopped) return
    this.deps.log.debug(
      { event: 'ha_master_identification_failed', masterAddr, reason },
      "The master's replication protocol could not be detected; the slave retries",
    )
    this.timer = this.deps.clock.after(ASK_AGAIN_MS, () => {
      this.asking = ''
      this.reconcileTarget()
    })
  }

  private report(decision: TargetDecision): void {
    // The master is asked again from time to time whether a problem is still there, which is not a new problem each time.
    if (decision.kind === 'ask' && this.current !== 'HA_PROTOCOL_UNKNOWN') return
    const problem = decision.kind === 'wait' ? decision.problem : null
    if (problem === this.current) return
    this.current = problem
    if (problem === null) return
    const reason = targetProblems[problem]
    this.deps.log.error(
      { event: 'ha_master_unusable', code: problem, reason },
      'This slave cannot replicate from its master until the cause is fixed',
    )
  }
}
