import { isMalformed, type Logger } from '@apogee/base'
import {
  type ExtFields,
  encodeHeader,
  type Frame,
  GetRouteInfoRequestHeader,
  RequestCode,
  SystemTopic,
} from '@apogee/protocol'
import type { Connection } from './connection/connection.ts'
import type { LivenessOptions } from './options.ts'

/** Makes a request that costs the server at `address` very little and changes nothing. */
export type MakePing = (address: string) => { code: number; fields?: ExtFields; body?: Buffer }

/** A NameServer answers this request with a small route or with "no such topic", and a broker with "not supported". */
export const routePing: MakePing = () => {
  const header = { topic: SystemTopic.AUTO_CREATE_TOPIC_KEY, acceptStandardJsonOnly: true }
  const fields = encodeHeader(GetRouteInfoRequestHeader, header)
  return { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, fields }
}

export function isRoutePing(frame: Frame): boolean {
  if (frame.code !== RequestCode.GET_ROUTEINFO_BY_TOPIC) return false
  const fields = frame.fields()
  return !isMalformed(fields) && fields.get('topic') === SystemTopic.AUTO_CREATE_TOPIC_KEY
}

/**
 * Finds half-open connections, whose other machine has disappeared or whose stream a firewall has forgotten. TCP would
 * notice that only after minutes. When such a connection is closed, everything that waits on it fails at once, and the
 * next request makes a new connection. Only incoming data is a sign of life.
 */
export class Liveness {
  private readonly options: LivenessOptions
  private readonly ping: MakePing
  private readonly log: Logger

  constructor(options: LivenessOptions, ping: MakePing, log: Logger) {
    this.options = options
    this.ping = ping
    this.log = log
  }

  pingDueMs(connection: Connection): number {
    return connection.receivedMs + this.options.idleMs
  }

  /** Pings a connection that is quiet, and aborts one that has not reacted. Call it after the sockets were read. */
  check(connection: Connection, nowMs: number): void {
    if (!connection.open || !connection.established) return
    const { idleMs, timeoutMs } = this.options
    const { name, pingedMs, receivedMs } = connection
    if (receivedMs >= pingedMs) {
      if (nowMs - receivedMs < idleMs) return
      connection.pingedMs = nowMs
      const { code, fields = null, body = null } = this.ping(name)
      // The response does not matter: any incoming data, even a refusal, proves that the server is alive.
      connection.request(code, fields, body, timeoutMs, () => {})
    } else if (nowMs - pingedMs >= timeoutMs) {
      const quietMs = Math.round(nowMs - receivedMs)
      this.log.warn(
        { event: 'connection_half_open', address: name, quietMs },
        'A server did not respond to a ping in time; its connection is closed',
      )
      connection.abort('no_sign_of_life')
    }
  }
}
