// Lets a handler of the proxy send a request over its client's own link to a broker.
import { encodeFrame } from '@apogee/protocol'
import type { Answer, Connection, Request } from '@apogee/remoting'
import type { BrokerDirectory } from './broker-directory.ts'
import type { ProxySession } from './proxy-session.ts'
import { isRefusal, NO_BROKER, type Refusals } from './refusals.ts'
import type { ReplicaSet } from './replica-set.ts'

export interface AskDeps {
  directory: BrokerDirectory
  refusals: Refusals
  sessionOf(client: Connection): ProxySession
}

export function ask(
  deps: AskDeps,
  request: Request<unknown>,
  bytes: Buffer,
  to: ReplicaSet,
): Promise<Answer> {
  const { code, connection, opaque, serializeType, version } = request
  if (!connection.open) return Promise.resolve(NO_BROKER)
  const facts = { code, isOneway: false, opaque, serializeType, version }
  return deps.sessionOf(connection).linkTo(to).ask(facts, bytes)
}

/** Prefers a broker's own response, which says more than an outage of another. */
export function failureOf({ refusals }: AskDeps, failures: readonly Answer[]): Answer {
  const answer = failures.find((one) => !isRefusal(one)) ?? failures[0] ?? NO_BROKER
  if (isRefusal(answer)) refusals.count(answer)
  return answer
}

/** Encodes a request again. A signature covers only the fields and the body, so it stays valid. */
export function frameOf(request: Request<unknown>, flag: number): Buffer {
  const { body, code, fields, language, opaque, serializeType, version } = request
  return encodeFrame({ body, code, fields, flag, language, opaque, serializeType, version })
}
