import { RequestCode, ResponseCode } from '@apogee/protocol'
import {
  type Answer,
  factsOf,
  type Handler,
  type HandlerRegistry,
  handler,
  type RequestFacts,
  refuse,
} from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'

/**
 * Returns the handlers for this broker's role. A slave refuses requests that only a master serves, without looking at their
 * contents (Java: rejectRequest of the processors, AdminBrokerProcessor.validateSlave).
 */
export function forRole(handlers: readonly Handler[], { values }: BrokerConfig): Handler[] {
  if (values.brokerRole !== 'SLAVE') return [...handlers]
  const { brokerId, brokerName } = values
  return handlers.map((one) =>
    refusing(one, `broker ${brokerName} with brokerId=${brokerId} is a slave`),
  )
}

/**
 * Returns the handlers for a broker that does not know yet whether its log agrees with that of its Raft group. It answers
 * questions about itself, but neither takes nor delivers messages.
 */
export function forJoiningMember(
  handlers: readonly Handler[],
  { values }: BrokerConfig,
): Handler[] {
  const who = `broker ${values.brokerName} does not know the leader of its Raft group`
  return withoutMessages(handlers, who, 'try again in a moment')
}

/** Returns the handlers of a standby. Offsets that it accepted would reach the primary, so it serves no consumer. */
export function forStandby(handlers: readonly Handler[], { values }: BrokerConfig): Handler[] {
  const who = `[BROKER_IS_STANDBY] broker ${values.brokerName} is a standby`
  const advice = 'use the NameServers of the primary site'
  const refusal = refuse(ResponseCode.SERVICE_NOT_AVAILABLE, `${who}: ${advice}`)
  return withoutMessages(handlers, who, advice).map((one) => {
    if (one.code !== RequestCode.UPDATE_CONSUMER_OFFSET) return one
    return handler({ ...factsOf(one), header: {}, handle: () => refusal })
  })
}

/** Returns the handlers of a master whose writes are stopped for a switch of sites. */
export function forSwitching(handlers: readonly Handler[], { values }: BrokerConfig): Handler[] {
  const who = `[STANDBY_SWITCH_PENDING] broker ${values.brokerName} is handing over to the other site`
  return handlers.map((one) => refusing(one, who))
}

function withoutMessages(handlers: readonly Handler[], who: string, advice: string): Handler[] {
  return handlers.map((one) => {
    const { code, lane } = one
    // The consumer offsets are as old as the file they were read from. A consumer that gets one could go back.
    const isOffsetQuery = code === RequestCode.QUERY_CONSUMER_OFFSET
    if (lane !== 'send' && lane !== 'pull' && !isOffsetQuery) return refusing(one, who)
    const refusal = refuse(ResponseCode.SERVICE_NOT_AVAILABLE, `${who}: ${advice}`)
    return handler({ ...factsOf(one), header: {}, handle: () => refusal })
  })
}

/**
 * Returns the handlers for a master that may not serve, which refuses the same requests as a slave. `by` is the master to
 * which it has given way; null while it does not know of one.
 */
export function forUnadmitted(
  handlers: readonly Handler[],
  { values }: BrokerConfig,
  by: string | null,
): Handler[] {
  const why = by === null ? 'is not registered yet' : `was replaced by the one at ${by}`
  return handlers.map((one) => refusing(one, `broker ${values.brokerName} ${why}`))
}

/** Puts handlers in the place of those that the registries have for the same requests. */
export function install(
  registries: readonly HandlerRegistry[],
  handlers: readonly Handler[],
): void {
  for (const registry of registries) {
    for (const one of handlers) {
      const present = registry.get(one.code)
      if (present !== undefined && present !== one) registry.replace(one)
    }
  }
}

/** Returns the handler itself or, if only a master serves its request, one that refuses it in the name of `who`. */
function refusing(one: Handler, who: string): Handler {
  const refusal = masterOnlyRefusal(one, who)
  if (refusal === null) return one
  return handler({ ...factsOf(one), header: {}, handle: () => refusal })
}

/** Returns the answer of a broker that is no master to a request; null when it serves the request. */
export function masterOnlyRefusal({ masterOnly }: RequestFacts, who: string): Answer | null {
  return masterOnly ? refuse(masterOnly.code, `${who}: ${masterOnly.explanation}`) : null
}
