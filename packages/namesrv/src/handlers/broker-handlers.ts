import { auditedFields } from '@apogee/access'
import { isMalformed } from '@apogee/base'
import { inSlices } from '@apogee/env'
import {
  ApogeeRequestCode,
  BrokerHeartbeatRequestHeader,
  CLAIMANT_ADDR,
  DataVersion,
  decodeBody,
  decodeClaim,
  EXTERNAL_ADDR,
  EXTERNAL_STABLE_ADDR,
  encodeBody,
  encodeClaim,
  GetBrokerMemberGroupRequestHeader,
  GetBrokerMemberGroupResponseBody,
  type HeaderOf,
  HOLDER_ADDR,
  judgeClaim,
  KVTable,
  LISTEN_PORT,
  MASTER_STATE_VERSION,
  PARTIAL_REGISTRATION,
  QueryDataVersionRequestHeader,
  QueryDataVersionResponseHeader,
  RegisterBrokerRequestHeader,
  RegisterBrokerResponseHeader,
  RequestCode,
  ResponseCode,
  ROUTE_STATE,
  registerBodyCrc32,
  STABLE_ADDR,
  type StoreClaim,
  TOPICS_IGNORED,
  UnRegisterBrokerRequestHeader,
  ZONE_NAME,
} from '@apogee/protocol'
import {
  Action,
  type Answer,
  CLUSTER_GET,
  CLUSTER_UPDATE,
  type Handler,
  handler,
  hostAndPort,
  parseAddress,
  type Request,
  refuse,
  succeedWith,
  success,
} from '@apogee/remoting'
import { type BrokerMember, claimOf } from '../core/broker-table.ts'
import { externalAddrOf } from '../core/external-view.ts'
import { blockerOf } from '../core/place-conflicts.ts'
import { claimIn, registerBroker } from '../core/register-broker.ts'
import { type BrokerRegistration, MASTER_ID, type RegisterOutcome } from '../core/route-types.ts'
import { memberAddrs } from '../core/route-view.ts'
import { ORDER_TOPIC_CONFIG } from '../kv/kv-table.ts'
import { decodeRegistration } from './registration.ts'
import { type NamesrvServices, refuseBody } from './services.ts'

/**
 * Handles the requests by which brokers register, report that they are alive, find their peers, and leave: REGISTER_BROKER,
 * UNREGISTER_BROKER, QUERY_DATA_VERSION, BROKER_HEARTBEAT, GET_BROKER_MEMBER_GROUP, FORGET_BROKER.
 */
export function brokerHandlers(services: NamesrvServices): Handler[] {
  return [
    handler({
      code: RequestCode.REGISTER_BROKER,
      lane: 'heartbeat',
      // Servers send signed requests to every registered address, and its owner could repeat their signatures.
      access: 'super',
      bindsConnection: true,
      header: RegisterBrokerRequestHeader,
      handle(request) {
        services.routes.watch(request.connection)
        return services.routes.inOrder(request.connection, () =>
          answerRegistration(services, request),
        )
      },
    }),
    handler({
      code: RequestCode.UNREGISTER_BROKER,
      lane: 'heartbeat',
      access: CLUSTER_UPDATE,
      header: UnRegisterBrokerRequestHeader,
      handle: (request) =>
        services.routes.inOrder(request.connection, () => unregister(services, request)),
    }),
    handler({
      code: RequestCode.QUERY_DATA_VERSION,
      lane: 'heartbeat',
      access: CLUSTER_UPDATE,
      header: QueryDataVersionRequestHeader,
      handle: (request) => queryDataVersion(services, request),
    }),
    handler({
      code: RequestCode.BROKER_HEARTBEAT,
      lane: 'heartbeat',
      access: CLUSTER_UPDATE,
      header: BrokerHeartbeatRequestHeader,
      handle({ header: { brokerName, brokerAddr } }) {
        services.routes.change((table, nowMs) => table.heartbeat(brokerName, brokerAddr, nowMs))
        return success()
      },
    }),
    handler({
      code: RequestCode.GET_BROKER_MEMBER_GROUP,
      lane: 'admin',
      access: CLUSTER_GET,
      header: GetBrokerMemberGroupRequestHeader,
      handle: (request) => memberGroup(services, request),
    }),
    handler({
      code: ApogeeRequestCode.FORGET_BROKER,
      lane: 'admin',
      access: CLUSTER_UPDATE,
      audited: auditedFields('brokerName', 'onlySlaves', 'isCancelled'),
      header: { brokerName: 'string', onlySlaves: 'boolean', isCancelled: 'boolean?' } as const,
      async handle({ header: { brokerName, isCancelled, onlySlaves } }) {
        const { keyQueues, roster } = services.routes.table
        if (isCancelled) roster.expectAgain(brokerName)
        else roster.retire(brokerName, onlySlaves)
        if (!onlySlaves && !isCancelled) keyQueues.drain(brokerName)
        if (await services.saveRoster()) return success()
        return refuse(ResponseCode.SYSTEM_ERROR, 'the broker list could not be saved')
      },
    }),
  ]
}

async function unregister(
  { routes }: NamesrvServices,
  {
    fields,
    header: { brokerName, brokerAddr },
  }: Request<HeaderOf<typeof UnRegisterBrokerRequestHeader>>,
): Promise<Answer> {
  const { storeId } = decodeClaim(fields)
  const held = routes.table.brokers.member(brokerName, brokerAddr)?.claim.storeId
  // A copied configuration can name the address of the broker that it was copied from.
  if (storeId !== null && storeId !== (held ?? storeId)) return success()
  routes.change((table) => table.unregister(brokerName, brokerAddr))
  await routes.applied()
  return success()
}

async function answerRegistration(
  services: NamesrvServices,
  request: Request<RegisterBrokerRequestHeader>,
): Promise<Answer> {
  const { header, body, connection } = request
  if (header.bodyCrc32 !== 0 && registerBodyCrc32(body) !== header.bodyCrc32) {
    services.log.warn(
      { event: 'broker_registration_corrupt', remoteAddress: connection.remoteAddress },
      'A broker registration was rejected, because its checksum does not match its body',
    )
    return refuse(ResponseCode.SYSTEM_ERROR, 'crc32 not match')
  }
  const content = await inSlices(
    services.clock,
    decodeRegistration(body, header.compressed, request.version),
  )
  if (isMalformed(content)) return refuseBody(content)
  for (const name of [EXTERNAL_ADDR, STABLE_ADDR, EXTERNAL_STABLE_ADDR]) {
    const address = request.fields.get(name)
    if (address !== undefined && parseAddress(address) === null) {
      return refuse(ResponseCode.SYSTEM_ERROR, `${name} must be host:port`)
    }
  }
  if (!services.routes.isWatched(connection))
    return refuse(ResponseCode.SYSTEM_ERROR, 'the connection has closed')
  const claim = decodeClaim(request.fields)
  const hostOf = (address: string): string | undefined => parseAddress(address)?.host
  if (claim.storeId !== null && hostOf(header.brokerAddr) === hostOf(connection.remoteAddress)) {
    // The broker runs at the address that it names, so every other broker that was registered there is dead.
    services.routes.change((table) => table.addressTaken(header.brokerAddr, claim.storeId))
  }
  const outcome = register(services, {
    claim,
    clusterName: header.clusterName,
    brokerName: header.brokerName,
    brokerAddr: header.brokerAddr,
    externalAddr: request.fields.get(EXTERNAL_ADDR) ?? null,
    stableAddr: request.fields.get(STABLE_ADDR) ?? null,
    externalStableAddr: request.fields.get(EXTERNAL_STABLE_ADDR) ?? null,
    listenAddr: listenAddrOf(request),
    brokerId: header.brokerId,
    haServerAddr: header.haServerAddr,
    zoneName: request.fields.get(ZONE_NAME) ?? null,
    heartbeatTimeoutMs: header.heartbeatTimeoutMillis,
    enableActingMaster: header.enableActingMaster,
    connectionId: connection.id,
    deletedTopics: request.fields.get(PARTIAL_REGISTRATION)?.split(';') ?? null,
    ...content,
  })
  if (outcome.kind === 'refused') return refuse(ResponseCode.SYSTEM_ERROR, outcome.reason)
  if (outcome.kind === 'ignored') return ignored(services, request, outcome.holder)
  await services.routes.applied()
  return accepted(services, request, outcome)
}

function accepted(
  services: NamesrvServices,
  request: Request<RegisterBrokerRequestHeader>,
  outcome: Extract<RegisterOutcome, { kind: 'registered' }>,
): Answer {
  const { haServerAddr, takesTopics } = outcome
  const shown = addressView(services, request)
  const masterAddr = outcome.masterAddr === null ? null : shown(outcome.masterAddr)
  const answer = succeedWith(
    RegisterBrokerResponseHeader,
    { masterAddr, haServerAddr },
    orderConfig(services),
  )
  if (!request.fields.has(PARTIAL_REGISTRATION)) return answer
  const { topics } = services.routes.table
  const state = takesTopics ? String(topics.stateOf(request.header.brokerName)) : TOPICS_IGNORED
  return { ...answer, fields: new Map(answer.fields).set(ROUTE_STATE, state) }
}

function listenAddrOf({ connection, fields }: Request<unknown>): string | null {
  const host = parseAddress(connection.remoteAddress)?.host
  const port = Number(fields.get(LISTEN_PORT))
  const isPort = Number.isInteger(port) && port > 0 && port <= 0xffff
  return host !== undefined && isPort ? hostAndPort(host, port) : null
}

/** Returns a function that gives the addresses of the request's broker name as the request's port shows them. */
function addressView(
  services: NamesrvServices,
  { connection, header }: Request<{ brokerName: string }>,
): (brokerAddr: string) => string {
  if (!services.isExternal(connection)) return (brokerAddr) => brokerAddr
  return (brokerAddr) => externalAddrOf(services.routes.table, header.brokerName, brokerAddr)
}

type Outcome =
  | Exclude<RegisterOutcome, { kind: 'ignored' }>
  | { readonly kind: 'ignored'; readonly holder: BrokerMember }

function register(services: NamesrvServices, registration: BrokerRegistration): Outcome {
  const { routes } = services
  return routes.change((table, nowMs) => {
    const { brokerAddr, brokerId, brokerName, connectionId } = registration
    const claimant = { ...registration, claim: claimIn(registration) }
    const replicaSet = table.brokers.replicaSet(brokerName)
    const owner = replicaSet?.members.get(brokerId) ?? null
    const previous = table.brokers.member(brokerName, brokerAddr)
    const blocker = blockerOf(claimant, replicaSet, nowMs)
    const twin = owner?.claim.storeId === claimant.claim.storeId ? owner : null
    if (blocker === null && routes.claims.mayTake(registration, twin)) {
      const outcome = registerBroker(table, registration, nowMs)
      if (outcome.kind === 'registered') {
        routes.conflicts.removeClaimant(claimant)
        if (brokerId === MASTER_ID && isSameProcess(owner, claimant.claim, connectionId)) {
          routes.claims.recordMaster(brokerName, brokerAddr)
        } else if (brokerId === MASTER_ID) logMasterChange(services, registration, previous)
      }
      if (outcome.kind !== 'ignored') return outcome
    } else {
      if (previous?.connectionId === connectionId) table.leave([previous], 'broker_unregistered')
      // A refused broker asks again every second.
      if (!routes.conflicts.has(claimant)) table.report('broker_register_conflict', registration)
    }
    routes.conflicts.note(claimant)
    return { kind: 'ignored', holder: blocker ?? owner! }
  })
}

/** Whether a request comes from a registered broker itself, which may advertise another address by now. */
function isSameProcess(
  member: BrokerMember | null,
  { storeId }: StoreClaim,
  connectionId: number,
): boolean {
  return (
    member?.connectionId === connectionId && storeId !== null && member.claim.storeId === storeId
  )
}

/** Logs a master that follows another one, or that was a slave. `previous` is the earlier registration of its address. */
function logMasterChange(
  { log, routes }: NamesrvServices,
  { brokerAddr, brokerName }: BrokerRegistration,
  previous: BrokerMember | null,
): void {
  const previousAddr = routes.claims.recordMaster(brokerName, brokerAddr)
  const wasSlave = previous !== null && previous.brokerId !== MASTER_ID
  if (previousAddr === null ? !wasSlave : previousAddr === brokerAddr) return
  log.info(
    { event: 'broker_master_changed', brokerName, brokerAddr, previousAddr },
    'Another broker has become the master of a broker name',
  )
}

/**
 * Answers a registration that was ignored. This is a success, as with Apache's NameServer, with extra fields about the
 * holder of the place. A refused slave still hears of its master, so that it can copy the log until its id is free.
 */
function ignored(
  services: NamesrvServices,
  request: Request<RegisterBrokerRequestHeader>,
  holder: BrokerMember,
): Answer {
  const { routes } = services
  const { brokerId, brokerName, clusterName } = request.header
  const shown = addressView(services, request)
  const master = routes.table.brokers.replicaSet(brokerName)?.members.get(MASTER_ID)
  const isMaster = brokerId === MASTER_ID
  const told = isMaster || master?.clusterName === clusterName ? master : undefined
  const answer = succeedWith(
    RegisterBrokerResponseHeader,
    {
      masterAddr: told === undefined ? null : shown(told.brokerAddr),
      haServerAddr: isMaster ? null : (told?.haServerAddr ?? null),
    },
    orderConfig(services),
  )
  const claim = encodeClaim(routes.change((_, nowMs) => claimOf(holder, nowMs)))
  const fields = new Map([...answer.fields!, ...claim, [HOLDER_ADDR, shown(holder.brokerAddr)]])
  if (isMaster && master !== undefined) {
    fields.set(MASTER_STATE_VERSION, String(master.dataVersion.stateVersion))
  }
  return { ...answer, fields }
}

/** Lists the members of a name and its conflicts. A master that waits for its place names itself in this request. */
function memberGroup(
  services: NamesrvServices,
  request: Request<GetBrokerMemberGroupRequestHeader>,
): Answer {
  const { caller, connection, fields, header } = request
  const { routes } = services
  const { brokerName, clusterName } = header
  const replicaSet = routes.table.brokers.replicaSet(brokerName)
  const master = replicaSet?.members.get(MASTER_ID)
  const brokerAddr = fields.get(CLAIMANT_ADDR)
  // A claim is recorded, so it needs the right to change the cluster.
  const refusal =
    brokerAddr === undefined ? null : caller.refusal('Cluster', clusterName, Action.Update)
  if (refusal !== null) return refusal
  const found = routes.change((_, nowMs) => {
    const claim = decodeClaim(fields)
    const isRival =
      brokerAddr !== undefined && master !== undefined && master.brokerAddr !== brokerAddr
    const isMoved = isSameProcess(master ?? null, claim, connection.id)
    if (isRival && !isMoved && judgeClaim(claim, claimOf(master, nowMs)) !== 'wins') {
      routes.watch(connection)
      const place = { clusterName, brokerName, brokerId: MASTER_ID }
      routes.conflicts.note({ ...place, brokerAddr, connectionId: connection.id, claim })
    }
    return routes.conflicts.of(replicaSet, nowMs)
  })
  const masters = found.filter(({ refused }) => refused.brokerId === MASTER_ID)
  // MasterClaims also remembers brokers of earlier versions, which give up their connection when they are refused.
  const remembered = master?.claim.storeId === null ? routes.claims.refused(brokerName) : []
  const refused = new Set([...remembered, ...masters.map((one) => one.refused.brokerAddr)])
  const shown = addressView(services, request)
  const members = [...memberAddrs(routes.table, brokerName)]
  const conflicts = found.map((one) => {
    return { ...one, holder: { ...one.holder, brokerAddr: shown(one.holder.brokerAddr) } }
  })
  const brokerMemberGroup = {
    cluster: clusterName,
    brokerName,
    brokerAddrs: new Map(members.map(([id, address]) => [id, shown(address)])),
    refusedAddrs: refused.size === 0 ? null : [...refused],
    conflicts: found.length === 0 && brokerAddr === undefined ? null : conflicts,
  }
  return success(encodeBody(GetBrokerMemberGroupResponseBody, { brokerMemberGroup }))
}

/**
 * Returns the order configuration of all topics, which registering brokers keep; undefined when that is turned off or the
 * namespace has never been used.
 */
function orderConfig({ settings, kv }: NamesrvServices): Buffer | undefined {
  const entries = settings.values.returnOrderTopicConfigToBroker
    ? kv.table.list(ORDER_TOPIC_CONFIG)
    : null
  return entries === null ? undefined : encodeBody(KVTable, { table: new Map(entries) })
}

function queryDataVersion(
  services: NamesrvServices,
  request: Request<QueryDataVersionRequestHeader>,
): Answer {
  const { header, body } = request
  const sent = body.length === 0 ? null : decodeBody(DataVersion, body)
  if (isMalformed(sent)) return refuseBody(sent)
  const { changed, known } = services.routes.change((table, nowMs) =>
    table.queryDataVersion(header.brokerName, header.brokerAddr, sent, nowMs),
  )
  const answer = known === null ? undefined : encodeBody(DataVersion, known)
  const response = succeedWith(QueryDataVersionResponseHeader, { changed }, answer)
  if (!request.fields.has(PARTIAL_REGISTRATION)) return response
  return { ...response, fields: new Map(response.fields).set(PARTIAL_REGISTRATION, 'true') }
}
