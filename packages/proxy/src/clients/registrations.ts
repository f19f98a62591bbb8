import { isMalformed, LimitedLog, type Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  encodeBody,
  encodeHeader,
  type FrameContent,
  frameSize,
  HeartbeatData,
  ProxiedHeartbeatRequestHeader,
  RequestCode,
  ResponseCode,
  responseCodeName,
  SerializeType,
  UnregisterClientRequestHeader,
  writeFrameInto,
} from '@apogee/protocol'
import type { Connection } from '@apogee/remoting'
import type { Remote } from '../remote/remote.ts'
import { oversize } from '../remote/request-size.ts'
import { withSender } from '../remote/sender-fields.ts'
import type { Client } from './client-table.ts'

/** Groups of a client, as in `producer orders`. The group of a gRPC producer has the name of its topic. */
export type Groups = readonly string[]

export function groupsOf({ consumer, topics }: Client): Groups {
  const producers = topics.map((topic) => `producer ${topic}`)
  return consumer === null ? producers : [...producers, `consumer ${consumer.groupName}`]
}

interface RegistrationsDeps {
  readonly clock: Clock
  readonly log: Logger
  remote(): Remote
}

/** The part that a broker knows over one connection. */
interface Link {
  /** Whether the broker keeps several clients for the connection. Its answers to heartbeats tell. */
  takesAll: boolean
  /** Whether a heartbeat is on its way, or was answered, that finds this out. */
  isAsked: boolean
  /** For a broker that keeps one client: the producer that stands for each topic. */
  readonly leaders: Map<string, Client>
}

/**
 * Registers clients at brokers, with the heartbeats of the remoting protocol. Apache's brokers keep one client for each
 * connection and group, so they hear only of one producer of each topic. They hear of no consumers: they would list them
 * among the members of the group, and members that use the remoting protocol would leave them a share of the queues.
 */
export class Registrations {
  private readonly deps: RegistrationsDeps
  private readonly log: LimitedLog
  private readonly links = new WeakMap<Connection, Link>()
  private readonly outdated: (connection: Connection) => void
  private isClosed = false

  /** `outdated` is called when a broker has to hear of all its clients again. */
  constructor(deps: RegistrationsDeps, outdated: (connection: Connection) => void) {
    this.deps = deps
    this.outdated = outdated
    this.log = new LimitedLog(deps.log, () => deps.clock.monotonicMs())
  }

  /** Sends the heartbeat of a client. Returns false when the broker has nothing to hear of it. */
  register(client: Client, connection: Connection): boolean {
    const link = this.linkOf(connection)
    const { consumer } = client
    const topics = link.takesAll ? client.topics : ledBy(client, link)
    // The first heartbeat also finds out which clients the broker takes, so it is sent even if it names no group.
    if (!link.takesAll && link.isAsked && topics.length === 0) return false
    link.isAsked = true
    const body = encodeBody(HeartbeatData, {
      clientID: client.id,
      producerDataSet: topics.map((groupName) => ({ groupName })),
      consumerDataSet: link.takesAll && consumer !== null ? [consumer] : [],
      heartbeatFingerprint: 0,
      withoutSub: false,
    })
    const fields = encodeHeader(ProxiedHeartbeatRequestHeader, { proxiedAddr: client.address })
    withSender(fields, client.sender)
    this.request(client, connection, { code: RequestCode.HEART_BEAT, fields, body })
    return true
  }

  /** Ends the registration of a client in these groups. The proxy does so as itself, because the user may be gone. */
  unregister(client: Client, connection: Connection, groups: Groups): void {
    const link = this.linkOf(connection)
    let isVacant = false
    for (const group of groups) {
      const [role, name = ''] = group.split(' ')
      if (!link.takesAll) {
        if (role !== 'producer' || link.leaders.get(name) !== client) continue
        link.leaders.delete(name)
        isVacant = true
      }
      const names = role === 'producer' ? { producerGroup: name } : { consumerGroup: name }
      const fields = encodeHeader(UnregisterClientRequestHeader, { clientID: client.id, ...names })
      this.request(client, connection, { code: RequestCode.UNREGISTER_CLIENT, fields })
    }
    if (isVacant) this.outdated(connection)
  }

  /** The connections end with the proxy, so that failures are no news any more. */
  close(): void {
    this.isClosed = true
  }

  /** A broker could not be told, for this reason. */
  failed(connection: Connection, reason: string): void {
    // The next heartbeat asks again which clients the broker takes.
    this.linkOf(connection).isAsked = false
    if (this.isClosed) return
    this.log.warn(
      'proxy_heartbeat_failed',
      { address: connection.name, reason },
      'The proxy could not register its clients with a broker; the next heartbeat retries',
    )
  }

  /** Sends a request in the name of a client: brokers read language and version from its frame. */
  private request(
    { id, origin }: Client,
    connection: Connection,
    content: Pick<FrameContent, 'code' | 'fields' | 'body'>,
  ): void {
    const reason = oversize(content.code, content.fields ?? null, content.body ?? null)
    if (reason !== null) {
      this.log.warn(
        'proxy_heartbeat_failed',
        { address: connection.name, client: id, reason },
        'The proxy could not register a client with a broker, because the request is too large',
      )
      return
    }
    const { language, version } = origin
    const { signer, timeoutMs } = this.deps.remote()
    const opaque = connection.beginRequest(content.code, timeoutMs, {
      answered: (frame) => {
        if (frame.code !== ResponseCode.SUCCESS) {
          this.failed(connection, responseCodeName(frame.code))
          return
        }
        const fields = frame.fields()
        const takesAll = !isMalformed(fields) && fields.get('IS_SUPPORT_PROXIED_CLIENTS') === 'true'
        const link = this.linkOf(connection)
        if (!takesAll || link.takesAll) return
        link.takesAll = true
        this.outdated(connection)
      },
      failed: ({ message }) => this.failed(connection, message),
    })
    if (opaque === null) return
    const serializeType = SerializeType.ROCKETMQ
    const fields =
      signer?.of(content.code).sign(content.fields ?? null, content.body ?? null) ??
      content.fields ??
      null
    const frame = { ...content, fields, opaque, flag: 0, language, version, serializeType }
    const size = frameSize(frame)
    writeFrameInto(connection.reserve(size), connection.outputEnd, frame)
    connection.commit(size)
  }

  private linkOf(connection: Connection): Link {
    let link = this.links.get(connection)
    if (link === undefined) {
      link = { takesAll: false, isAsked: false, leaders: new Map() }
      this.links.set(connection, link)
    }
    return link
  }
}

/** Returns the topics for which a producer stands. It does so for topics that have nobody. */
function ledBy(client: Client, { leaders }: Link): readonly string[] {
  return client.topics.filter((topic) => {
    if (!leaders.has(topic)) leaders.set(topic, client)
    return leaders.get(topic) === client
  })
}
