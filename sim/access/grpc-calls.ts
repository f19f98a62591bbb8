// Generates a call of any gRPC method from the table of its request message. The names of the fields decide the values.

import { credentialsFor } from '@apogee/broker/testing'
import {
  accessOfBroker,
  createProxy,
  encodeMessage,
  type FieldPlan,
  type GrpcMethod,
  type ProtoTable,
  serviceTables,
  signedHeaders,
  TestCall,
} from '@apogee/proxy/testing'
import type { Draw } from './draw.ts'
import { BROKER_NAME, type Scene } from './scene.ts'
import { KEY, LITE_TOPIC, OWN } from './tenant.ts'

const TABLES: Readonly<Record<string, ProtoTable<unknown> | undefined>> = {
  ...serviceTables,
  TelemetryRequestTable: serviceTables.TelemetryCommandTable,
}

function resourceOf(name: string): object {
  return { resourceNamespace: '', name }
}

/** Values by the names of fields. Other fields are left out, unless they are required or are messages. */
const VALUES: Readonly<Record<string, (draw: Draw) => unknown>> = {
  topic: (draw) => resourceOf(draw.topic()),
  topics: (draw) => draw.some(() => resourceOf(draw.topic())),
  group: (draw) => resourceOf(draw.group()),
  broker: () => ({ name: BROKER_NAME, id: 0 }),
  id: (draw) => draw.pick(-1, draw.message.queueId),
  body: () => Buffer.from(`${OWN.mark} generated`),
  userProperties: (draw) => (draw.chance(30) ? draw.properties() : new Map()),
  keys: () => [KEY],
  messageId: (draw) => draw.uniqKey(),
  messageType: (draw) => (draw.isLite ? 5 : draw.pick(1, 1, 4)),
  bodyEncoding: () => 1,
  deliveryTimestamp: (draw) => (draw.chance(15) ? draw.nowMs + 1000 : undefined),
  liteTopic: (draw) => (draw.isLite ? LITE_TOPIC : undefined),
  liteTopicSet: () => [LITE_TOPIC],
  action: (draw) => draw.pick(0, 1, 2, 3),
  clientType: (draw) => (draw.isLite ? 5 : draw.pick(3, 2, 1)),
  receiptHandle: (draw) =>
    `${draw.receipt()} ${draw.message.physicalOffset}${draw.isLite ? ` ${LITE_TOPIC}` : ''}`,
  recallHandle: (draw) => draw.recallHandle(),
  transactionId: (draw) =>
    `${BROKER_NAME} ${draw.message.queueOffset} ${draw.message.physicalOffset} ${draw.uniqKey()}`,
  resolution: (draw) => draw.pick(1, 2),
  batchSize: () => 32,
  invisibleDuration: (draw) => draw.pick(10_000, 600_000),
  longPollingTimeout: () => 5000,
  autoRenew: (draw) => draw.chance(30),
}

/** Messages that say nothing about rights, and that would need valid contents. */
const LEFT_OUT =
  /^(?:status|endpoints|accessPoint|.*Policy|.*[eE]xpression|bodyDigest|deadLetterQueue|metric|offsetOption)$/

function messageOf(table: ProtoTable<unknown>, draw: Draw): unknown {
  const message = { ...(table.empty as Record<string, unknown>) }
  for (const field of table.fields) {
    if (field.rivals.some((rival) => message[rival] !== undefined)) continue
    message[field.name] = fieldValue(field, draw) ?? message[field.name]
  }
  return message
}

function fieldValue({ name, presence, table }: FieldPlan, draw: Draw): unknown {
  if (name in VALUES) return VALUES[name]!(draw)
  if (table === null || LEFT_OUT.test(name)) return undefined
  // The settings of a client are either those of a producer or those of a consumer.
  if (name === 'publishing' && draw.chance(50)) return undefined
  const make = (): unknown => messageOf(table, draw)
  return presence === 'repeated' ? draw.some(make) : make()
}

/** A proxy with the access control of the master. */
export class GrpcPort {
  /** The methods of the service by their names. */
  readonly methods: ReadonlyMap<string, GrpcMethod>
  private readonly scene: Scene

  constructor(scene: Scene) {
    this.scene = scene
    const env = scene.world.host('10.0.2.1').boot()
    const access = accessOfBroker(scene.master.services.access!)
    const options = { nameServers: () => scene.nameservers }
    const { service } = createProxy(options, { env, log: scene.log, access })
    this.methods = new Map([...service].map(([path, method]) => [path.split('/').at(-1)!, method]))
  }

  /** Makes a call with a generated request. Without a user, the call is not signed. */
  call(method: string, draw: Draw, user: string | null, password?: string): TestCall {
    const table = TABLES[`${method}RequestTable`]
    if (table === undefined) throw new Error(`the request message of ${method} is not known`)
    const headers =
      user === null ? {} : signedHeaders(user, password ?? credentialsFor(user).secretKey)
    const deadlineMs = this.scene.world.clock.monotonicMs() + 60_000
    const call = new TestCall(this.methods.get(method)!, {
      client: draw.client(),
      deadlineMs,
      headers,
    })
    return call.write(encodeMessage(table, messageOf(table, draw)))
  }
}
