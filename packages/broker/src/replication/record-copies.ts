import { isMalformed, readInt32 } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  ClusterInfo,
  CopyRangeResponseHeader,
  decodeHeader,
  encodeHeader,
  type HeaderInput,
  RequestCode,
  ResponseCode,
  STANDBY_ID_BASE,
  ViewMessageRequestHeader,
} from '@apogee/protocol'
import type { RemotingClient, Response } from '@apogee/remoting'
import type { FetchCopy, MessageStore } from '@apogee/store'
import { isAcknowledged } from '../config/acknowledged-losses.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { nameServers } from '../config/name-server-addresses.ts'
import type { BrokerOuterApi } from '../name-servers/broker-outer-api.ts'
import { isOfOtherReplicaSet } from '../peers/addressee.ts'
import { query, queryMembers } from '../peers/queries.ts'
import type { RaftMember } from './raft/raft-member.ts'
import { type ReplicaState, UNNAMED } from './replica-state.ts'
import { type SiteFile, sharedEndOf } from './standby/site-state.ts'

/** How long a reader waits for a copy, for each broker that may have one. */
const TIMEOUT_MS = 2000
const LARGE_BYTES = 64 << 10
const LARGE_TIMEOUT_MS = 5000
/** How many slaves are asked at most. */
const SLAVES_MAX = 8

type Answer = Pick<Response, 'body' | 'code' | 'fields' | 'remark'>

/** Substitutes for the response of a broker that has the same name but has, or may have, a different log. */
const NO_COPY: Answer = {
  code: ResponseCode.SYSTEM_ERROR,
  remark: 'the broker belongs to another replica set',
  fields: new Map(),
  body: Buffer.alloc(0),
}

/**
 * Builds the response of a broker that has no record of the requested range before `copyFrom`. Without that offset, the
 * store could mistake the range for end-of-file padding.
 */
function noCopyBelow(copyFrom: number): Answer {
  const fields = encodeHeader(CopyRangeResponseHeader, { copyFrom })
  return { code: ResponseCode.SUCCESS, remark: '', fields, body: Buffer.alloc(0) }
}

function isPendingAt({ fields }: Answer): boolean {
  const header = decodeHeader(CopyRangeResponseHeader, fields)
  return !isMalformed(header) && header.isPending === true
}

export type ViewHeader = HeaderInput<typeof ViewMessageRequestHeader>

export interface RecordCopiesDeps {
  clock: Clock
  replicaState: Pick<ReplicaState, 'holdersOf' | 'origin'>
  siteFile: Pick<SiteFile, 'state'>
  /** For requests to NameServers. */
  client: Pick<RemotingClient, 'invoke'>
  /** For requests to brokers: it reaches only those of this broker's replica set. */
  replicas: Pick<RemotingClient, 'invoke'>
  outer: Pick<BrokerOuterApi, 'master'>
  /** The broker's Raft group, if it is in one. Its members are known even if they have not registered at a NameServer. */
  raft: RaftMember | null
}

/**
 * Fetches records from brokers that have the same log: a master and its slaves, or the other members of a Raft group,
 * and then the standbys. Apache's brokers and Apogee's both answer VIEW_MESSAGE_BY_ID with the bytes at an offset.
 */
export class RecordCopies {
  /** The brokerId of each slave by its address for clients, as a NameServer has listed them last. */
  slaveIds: ReadonlyMap<string, number> = new Map()
  /** The possible addresses of the slaves that have connected for a tail recovery, which no NameServer may list. */
  readonly connected: Map<number, readonly string[]> = new Map()
  private readonly config: BrokerConfig
  private readonly deps: RecordCopiesDeps
  /** The broker that has provided the last copy. It is asked first, so that a silent one does not delay every piece. */
  private lastSource: string | null = null

  constructor(config: BrokerConfig, deps: RecordCopiesDeps) {
    this.config = config
    this.deps = deps
  }

  /** Makes `store` repair its log with these copies. */
  serve(store: Pick<MessageStore, 'repairFrom'>): void {
    const node = this.deps.raft?.node
    // A leader also requests copies beyond the commit offset, because it cannot commit anything while its followers are
    // waiting for records that are damaged in its log.
    const sameBelow = (): number =>
      node === undefined || node.role === 'leader' ? Number.POSITIVE_INFINITY : node.commit
    store.repairFrom(this.fetch, sameBelow)
  }

  /** See FetchCopy. */
  readonly fetch: FetchCopy = async (offset, size, isUsable) => {
    // From `ownFrom` on, the new primary's records differ from this former primary's, and would not match the queues.
    const sharedEnd = sharedEndOf(this.deps.siteFile.state, Number.POSITIVE_INFINITY)
    if (offset >= sharedEnd) {
      // Missing files with the only copy may still be restored, but only until this broker follows the new primary.
      const isFinal = this.isGivenUp(offset)
      // Without an offset in the result, the store could mistake the missing records for end-of-file padding.
      return { from: offset + size, isFinal }
    }
    let from = Number.POSITIVE_INFINITY
    const isWanted = ({ body, fields }: Answer): boolean => {
      if (isUsable(body)) return true
      const header = decodeHeader(CopyRangeResponseHeader, fields)
      const copyFrom = isMalformed(header) ? null : header.copyFrom
      // The first record of a body can be damaged in a way that only this broker notices.
      const unusable = body.length >= 4 ? readInt32(body, 0) : 0
      if (copyFrom !== null) from = Math.min(from, copyFrom + unusable)
      return false
    }
    const copyEnd = Math.min(offset + size, sharedEnd)
    // If this log has diverged, repairing it with the new master's records would hide that when the logs are compared.
    const mayHaveDiverged = this.isSlave && this.deps.replicaState.origin !== 'copied'
    const request = {
      offset,
      isForCopy: true,
      copyEnd,
      ...(mayHaveDiverged && { mayHaveDiverged }),
    }
    const timeoutMs = size > LARGE_BYTES ? LARGE_TIMEOUT_MS : TIMEOUT_MS
    const { copy, silent } = await this.askAll(request, timeoutMs, isWanted)
    // Readers wait for a replica that may have a copy until it responds, or an operator acknowledges the loss.
    return copy ?? { from, isFinal: silent === 0 || this.isGivenUp(offset) }
  }

  private isGivenUp(offset: number): boolean {
    return isAcknowledged(this.config.values.acknowledgedLosses, offset)
  }

  /** Asks one replica after the other. `silent` counts those that may have a copy, but have not answered. */
  private async askAll(
    header: ViewHeader,
    timeoutMs: number,
    isWanted: (answer: Answer) => boolean,
  ): Promise<{ copy: Uint8Array | null; silent: number }> {
    const answered = new Map<string, boolean>()
    const askEach = async (
      addresses: readonly string[],
      fields = header,
    ): Promise<Uint8Array | null> => {
      for (const address of addresses) {
        if (answered.has(address)) continue
        const answer = await this.askIfSame(address, fields, timeoutMs)
        // If the master is itself waiting for a copy, count it as not having answered: it also asks replicas that this
        // broker does not know. Any other broker that is waiting counts as having answered, because it may be waiting for
        // this broker.
        const isWaiting = answer !== null && address === this.masterAddress && isPendingAt(answer)
        answered.set(address, answer !== null && !isWaiting)
        const isCopy = answer?.code === ResponseCode.SUCCESS && isWanted(answer)
        this.lastSource = isCopy && fields === header ? address : null
        if (isCopy) return answer.body
      }
      return null
    }
    let copy = await askEach([this.lastSource ?? [], ...this.connected.values()].flat())
    if (copy !== null) return { copy, silent: 0 }
    const holders = await this.holders()
    copy = await askEach(holders)
    if (copy !== null) return { copy, silent: 0 }
    const siblings = await this.siblings()
    copy = await askEach(siblings)
    if (copy !== null) return { copy, silent: 0 }
    const { former, standbys } = await this.otherSite()
    const { forkAt } = this.deps.siteFile.state
    const sharing = header.offset < forkAt ? former : []
    const copyEnd = Math.min(header.copyEnd ?? forkAt, forkAt)
    copy = (await askEach(standbys)) ?? (await askEach(sharing, { ...header, copyEnd }))
    if (copy !== null) return { copy, silent: 0 }
    const silent = [...holders, ...siblings, ...standbys, ...sharing].filter(
      (address) => answered.get(address) !== true,
    )
    const unlisted = this.unlistedCount(header.offset, holders, [...standbys, ...former])
    const missing =
      silent.length + unlisted || (await this.absentAtOtherSite(standbys.length + former.length))
    return { copy, silent: missing }
  }

  /**
   * Like `ask`, but a Raft leader requests only the part of the log that the other member is known to share. Beyond the
   * commit offset, that is the part which the member has acknowledged to this leader.
   */
  private askIfSame(
    address: string,
    header: ViewHeader,
    timeoutMs: number,
  ): Promise<Answer | null> {
    const node = this.deps.raft?.node
    const peer =
      node?.role === 'leader' ? node.peers.find((one) => one.address === address) : undefined
    if (peer === undefined) return this.ask(address, header, timeoutMs)
    const sameBelow = Math.max(node!.commit, peer.stored)
    if (header.offset >= sameBelow)
      return Promise.resolve(peer.stored > 0 ? noCopyBelow(header.copyEnd ?? header.offset) : null)
    const copyEnd = Math.min(header.copyEnd ?? sameBelow, sameBelow)
    return this.ask(address, { ...header, copyEnd }, timeoutMs)
  }

  /** Resolves to null when the broker does not answer, or cannot look for the record now. */
  async ask(address: string, header: ViewHeader, timeoutMs: number): Promise<Answer | null> {
    if (address === '') return null
    const fields = encodeHeader(ViewMessageRequestHeader, header)
    const request = { code: RequestCode.VIEW_MESSAGE_BY_ID, fields }
    const answer = await this.deps.replicas
      .invoke(address, request, timeoutMs)
      .catch((error: Error) => (isOfOtherReplicaSet(error) ? NO_COPY : null))
    const isPutOff =
      answer?.code === ResponseCode.SERVICE_NOT_AVAILABLE ||
      answer?.code === ResponseCode.SYSTEM_BUSY
    return isPutOff ? null : answer
  }

  /** Returns how many brokers have no known address, but may return with a copy of the record at `offset`. */
  private unlistedCount(
    offset: number,
    holders: readonly string[],
    standbys: readonly string[],
  ): number {
    const { raft, replicaState } = this.deps
    const ofOtherSite = this.otherSites.length > 0 && standbys.length === 0 ? 1 : 0
    if (raft !== null) return ofOtherSite
    if (this.isSlave) return ofOtherSite + 1 - holders.length
    const listed = holders.map((address) => this.slaveIds.get(address))
    const isListed = (brokerId: number): boolean =>
      brokerId === UNNAMED ? holders.length + standbys.length > 0 : listed.includes(brokerId)
    return ofOtherSite + replicaState.holdersOf(offset).filter((id) => !isListed(id)).length
  }

  /** The NameServers of the standby site, on a broker of the primary site. */
  private get otherSites(): readonly string[] {
    const { otherSites, role } = this.deps.siteFile.state
    return role === 'primary' ? otherSites : []
  }

  /** `former`: the primaries at the other site, while one of the two sites has not yet learned of a switch. */
  private async otherSite(): Promise<Record<'former' | 'standbys', string[]>> {
    const members = (await this.membersAt(this.otherSites.flatMap(nameServers))) ?? []
    const addresses = (isStandby: boolean): string[] =>
      members
        .filter(([brokerId]) => brokerId >= STANDBY_ID_BASE === isStandby)
        .slice(0, SLAVES_MAX)
        .map(([, address]) => address)
    return { standbys: addresses(true), former: addresses(false) }
  }

  /** Returns the number of brokers that the other site's NameServer remembers but that are not registered. */
  private async absentAtOtherSite(registered: number): Promise<number> {
    const request = {
      code: RequestCode.GET_BROKER_CLUSTER_INFO,
      fields: new Map([['withAbsent', 'true']]),
    }
    for (const nameServer of this.otherSites.flatMap(nameServers)) {
      const info = await query(this.deps.client, nameServer, request, ClusterInfo, TIMEOUT_MS)
      if (info === null) continue
      return Math.max(
        0,
        (info.knownBrokers?.get(this.config.values.brokerName)?.replicas ?? 0) - registered,
      )
    }
    return 0
  }

  private get isSlave(): boolean {
    return this.config.values.brokerRole === 'SLAVE'
  }

  /** The master that this slave or standby follows. */
  private get masterAddress(): string | undefined {
    const isFollowing = this.deps.raft === null && this.isSlave
    return isFollowing ? this.deps.outer.master.addresses?.masterAddr : undefined
  }

  /** Resolves to the addresses of the other slaves of a slave's master. */
  private async siblings(): Promise<string[]> {
    if (this.deps.raft !== null || !this.isSlave) return []
    const slaves = await this.slaves()
    return slaves.filter((address) => this.slaveIds.get(address) !== this.config.values.brokerId)
  }

  /** Resolves to null if the master does not answer. */
  private async askMaster(header: ViewHeader): Promise<{ record: Uint8Array | null } | null> {
    const [master = ''] = await this.holders()
    const answer = await this.ask(master, header, TIMEOUT_MS)
    return answer && { record: answer.code === ResponseCode.SUCCESS ? answer.body : null }
  }

  /**
   * Whether the logs of this slave and its master agree again at `offset`, where a difference was found. The reason may be
   * that a disk changed the record on one side. So both brokers read it from disk, and a broker that finds its record
   * damaged replaces it with the copy of the other. Resolves to null if the master is silent, as during such a repair.
   */
  async agreesAfterRepair(
    store: Pick<MessageStore, 'readRecordAnew'>,
    offset: number,
  ): Promise<boolean | null> {
    const read = (size: number): Promise<Buffer | null> =>
      store.readRecordAnew(offset, size).catch(() => null)
    // When the head of the record is damaged here, only the other copy tells its size.
    const readBySize = async (): Promise<Buffer | null> => {
      const copy = (await this.askMaster({ offset, isForCopy: true }))?.record ?? null
      return copy && (await read(copy.length))
    }
    const ours = (await read(0)) ?? (await readBySize())
    if (ours === null) return false
    // `differentSize` makes the master read its disk, as the comparison did. Its memory may still have a good copy.
    const theirs = await this.askMaster({ offset, differentSize: ours.length })
    return theirs && theirs.record !== null && Buffer.compare(ours, theirs.record) === 0
  }

  /** Resolves to the addresses of the brokers that have the same log. */
  async holders(): Promise<string[]> {
    const { raft } = this.deps
    if (raft !== null) {
      const { leader, peers } = raft.node
      return peers.sort((a) => (a.id === leader ? -1 : 1)).map(({ address }) => address)
    }
    if (!this.isSlave) return await this.slaves()
    const master = this.masterAddress
    return master === undefined ? [] : [master]
  }

  private async slaves(): Promise<string[]> {
    const members = await this.membersAt(this.config.nameServers)
    if (members === null) return []
    this.slaveIds = new Map(members.map(([brokerId, address]) => [address, brokerId]))
    return members
      .filter(([brokerId]) => brokerId !== 0)
      .slice(0, SLAVES_MAX)
      .map(([, address]) => address)
  }

  /** Resolves to the brokers of this name at the first NameServer that answers; null if none does. */
  private async membersAt(servers: readonly string[]): Promise<[number, string][] | null> {
    for (const nameServer of servers) {
      const body = await queryMembers(this.deps, nameServer, this.config, TIMEOUT_MS)
      if (body !== null) return [...(body.brokerMemberGroup?.brokerAddrs ?? [])]
    }
    return null
  }
}
