export { afterReads } from './after-reads.ts'
export {
  type ConfigKey,
  type ConfigValue,
  type ConfigValuesOf,
  inertKeys,
  refusedKeys,
  SECRET_SHOWN,
  shownUnknown,
  shownValue,
  usedKeys,
} from './config/config-key.ts'
export { asksForFeature, type ConfigProblem, ConfigTable } from './config/config-table.ts'
export { describeKey } from './config/describe-key.ts'
export { exporterKeys, httpKeys } from './config/http-keys.ts'
export { parseValue } from './config/parse-value.ts'
export { serverLimitKeys, serverLimits } from './config/server-limit-keys.ts'
export { routeZoneOf, withZone, zoneKeys } from './config/zone-keys.ts'
export { type Answer, refuse, succeedWith, success } from './connection/answer.ts'
export { Connection, type FrameBytes, WRONG_PEER } from './connection/connection.ts'
export { type MemoryHolder, type MemoryUser, PeerMemory } from './connection/peer-memory.ts'
export { RemotingError, type RequestSink, type Response } from './connection/requests-in-flight.ts'
export { ConnectionCounts } from './connection-counts.ts'
export { HANDSHAKES_MAX, Handshakes } from './handshakes.ts'
export {
  DRAIN_MS,
  type HeldRequest,
  HeldRequests,
  HOLD_MS,
  holdDeadlineMs,
  OUTAGE_MS,
} from './held-requests.ts'
export { HMAC_BLOCK, HMAC_INPUT_MAX, HMAC_WORDS, HmacInput, HmacKey } from './hmac.ts'
export { hostAndPort, isLoopbackHost, parseAddress } from './host-address.ts'
export { routePing } from './liveness.ts'
export { type NameServerAnswer, NameServerFailover } from './name-server-failover.ts'
export {
  idleLimits,
  type Lane,
  type RemotingClientOptions,
  type RemotingServerOptions,
  remotingClientDefaults,
  remotingServerDefaults,
} from './options.ts'
export {
  closeForRetry,
  type OpenRequest,
  Relay,
  retriesAfterClose,
  unverifiedTls,
} from './relay.ts'
export { type ClientRequest, RemotingClient } from './remoting-client.ts'
export { RemotingServer } from './remoting-server.ts'
export {
  type Access,
  type AccessDeclaration,
  Action,
  type Caller,
  CLUSTER_GET,
  CLUSTER_UPDATE,
  type Guard,
  mayConsume,
  type Need,
  needs,
  type ResourceType,
  type Right,
  UNCHECKED_CALLER,
} from './requests/access.ts'
export type { RequestObserver } from './requests/dispatcher.ts'
export {
  type AnyTypedHandler,
  type FrameHandler,
  factsOf,
  type Handler,
  HandlerRegistry,
  handler,
  type Request,
  type RequestFacts,
} from './requests/handler.ts'
export { type RefusedRequest, refusedRequest } from './requests/refused-request.ts'
export { UnsupportedCodes } from './requests/unsupported-codes.ts'
export {
  BOUND_CODE_MARK,
  boundCodeText,
  ServerSigner,
  Signer,
  type SigningCredentials,
  withoutSignature,
} from './signer.ts'
