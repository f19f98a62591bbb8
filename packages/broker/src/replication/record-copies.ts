import {
  encodeHeader,
  type HeaderInput,
  RequestCode,
  ResponseCode,
  ViewMessageRequestHeader,
} from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { FetchRecord, MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerOuterApi } from '../name-servers/broker-outer-api.ts'
import { queryMembers } from '../peers/queries.ts'
import type { RaftMember } from './raft/raft-member.ts'

/** How long a reader waits for a copy, for each broker that may have one. */
const TIMEOUT_MS = 2000
/** How many of its slaves a master asks at most. */
const SLAVES_MAX = 3

export interface RecordCopiesDeps {
  /** For requests to NameServers. */
  client: Pick<RemotingClient, 'invoke'>
  /** For requests to brokers: it reaches only those of this broker's replica set. */
  replicas: Pick<RemotingClient, 'invoke'>
  outer: Pick<BrokerOuterApi, 'master'>
  /** The broker's Raft group, if it is in one. Its members are known even if they have not registered at a NameServer. */
  raft: RaftMember | null
}

/**
 * Fetches records from brokers that have the same log: a slave's master, a master's slaves, or the other members of a Raft
 * group. Apache's brokers and Apogee's both answer VIEW_MESSAGE_BY_ID with the bytes at an offset of the log.
 */
export class RecordCopies {
  /** The brokerId of each slave by its address for clients, as a NameServer has listed them last. */
  slaveIds: ReadonlyMap<string, number> = new Map()
  private readonly config: BrokerConfig
  private readonly deps: RecordCopiesDeps

  constructor(config: BrokerConfig, deps: RecordCopiesDeps) {
    this.config = config
    this.deps = deps
  }

  /** See FetchRecord. */
  readonly fetch: FetchRecord = (offset, _size, isIntact) =>
    this.ask({ offset, isForCopy: true }, isIntact)

  private async ask(
    header: HeaderInput<typeof ViewMessageRequestHeader>,
    isIntact: (record: Uint8Array) => boolean = () => true,
  ): Promise<Uint8Array | null> {
    let silent = 0
    for (const address of await this.holders()) {
      const fields = encodeHeader(ViewMessageRequestHeader, header)
      const request = { code: RequestCode.VIEW_MESSAGE_BY_ID, fields }
      const answer =
        address === ''
          ? null
          : await this.deps.replicas.invoke(address, request, TIMEOUT_MS).catch(() => null)
      if (answer?.code === ResponseCode.SUCCESS && isIntact(answer.body)) return answer.body
      if (answer === null) silent++
    }
    if (silent > 0)
      throw new Error(`${silent} of the replicas that may have a copy did not respond`)
    return null
  }

  /**
   * Whether the logs of this slave and its master agree again at `offset`, where a difference was found. The reason may be
   * that a disk changed the record on one side. So both brokers read it from disk, and a broker that finds its record
   * damaged replaces it with the copy of the other.
   */
  async agreesAfterRepair(
    store: Pick<MessageStore, 'readRecordAnew'>,
    offset: number,
  ): Promise<boolean> {
    const read = (size: number): Promise<Buffer | null> =>
      store.readRecordAnew(offset, size).catch(() => null)
    // When the head of the record is damaged here, only the other copy tells its size.
    const readBySize = async (): Promise<Buffer | null> => {
      const copy = await this.ask({ offset, isForCopy: true }).catch(() => null)
      return copy && (await read(copy.length))
    }
    const ours = (await read(0)) ?? (await readBySize())
    // `differentSize` makes the master read its disk, as the comparison did. Its memory may still have a good copy.
    const theirs =
      ours && (await this.ask({ offset, differentSize: ours.length }).catch(() => null))
    return ours !== null && theirs !== null && Buffer.compare(ours, theirs) === 0
  }

  /** Resolves to the addresses of the brokers that have the same log. */
  async holders(): Promise<string[]> {
    const { raft } = this.deps
    if (raft !== null) {
      const { leader, peers } = raft.node
      return peers.sort((a) => (a.id === leader ? -1 : 1)).map(({ address }) => address)
    }
    if (this.config.values.brokerRole !== 'SLAVE') return await this.slaves()
    const master = this.deps.outer.master.addresses?.masterAddr
    return master === undefined ? [] : [master]
  }

  /**
   * Returns the slaves' addresses from the first NameServer that answers. Those before RocketMQ 5 do not know the request.
   */
  private async slaves(): Promise<string[]> {
    const { config, deps } = this
    for (const nameServer of config.nameServers) {
      const body = await queryMembers(deps.client, nameServer, config, TIMEOUT_MS)
      if (body === null) continue
      const members = [...(body.brokerMemberGroup?.brokerAddrs ?? [])]
      this.slaveIds = new Map(members.map(([brokerId, address]) => [address, brokerId]))
      return members
        .filter(([brokerId]) => brokerId !== 0)
        .slice(0, SLAVES_MAX)
        .map(([, address]) => address)
    }
    return []
  }
}
