import { equal } from 'node:assert/strict'
import { isMalformed, silentLogger } from '@apogee/base'
import { parseOffsetMsgId, ResponseCode } from '@apogee/protocol'
import {
  HandlerRegistry,
  handler,
  RemotingClient,
  type Request,
  type Response,
  ServerSigner,
  success,
} from '@apogee/remoting'
import type { Broker } from '../../broker.ts'
import type { BrokerConfigValues } from '../../config/config-table.ts'
import { BrokerWorld } from '../../testing/broker-world.ts'
import { topicUpdate } from '../../testing/requests.ts'
import { addUser, credentialsFor, SECURED, signedClient } from '../../testing/secured.ts'

const SEED = 24_000
const ALL = 'Pub,Sub,Get,Update'

/** One broker with access control. `shop` has the topic `orders` and the group `g`; `bank` has `payments` and `h`. */
export class RightsScene extends BrokerWorld {
  readonly shop: RemotingClient = signedClient(this, '10.0.0.2', 'shop')
  readonly bank: RemotingClient = signedClient(this, '10.0.0.3', 'bank')
  readonly admin: RemotingClient = signedClient(this, '10.0.0.4', 'admin')

  static async start(values: Partial<BrokerConfigValues> = {}): Promise<RightsScene> {
    const scene = new RightsScene(SEED, { ...SECURED, brokerName: 'broker-a', ...values })
    await scene.start()
    scene.services.topics.update([topicUpdate('orders'), topicUpdate('payments')])
    addUser(scene.services.access!, 'shop', `Topic:orders=${ALL}`, `Group:g=${ALL}`)
    addUser(scene.services.access!, 'bank', `Topic:payments=${ALL}`, `Group:h=${ALL}`)
    return scene
  }

  get services(): NonNullable<Broker['services']> {
    return this.broker!.services!
  }

  /** Sends a request with fields as they are on the wire. */
  request(
    client: RemotingClient,
    code: number,
    fields: Record<string, string | number>,
    body: Buffer = Buffer.alloc(0),
  ): Promise<Response> {
    const entries = Object.entries(fields).map(([name, value]) => [name, String(value)] as const)
    return this.ask(client, { code, fields: new Map(entries), body })
  }

  /** Sends a message, and returns its offset in the log and the id that contains this offset. */
  async stored(
    client: RemotingClient,
    topic: string,
    ...properties: [string, string][]
  ): Promise<{ offset: number; msgId: string }> {
    const { code, fields, remark } = await this.send(client, topic, `of ${topic}`, { properties })
    equal(code, ResponseCode.SUCCESS, remark ?? '')
    const msgId = fields.get('msgId')!
    const id = parseOffsetMsgId(msgId)
    if (isMalformed(id)) throw new Error(id.detail)
    return { offset: id.physicalOffset, msgId }
  }

  /** Creates a client of `user` that records the requests with this code that the broker sends to it. */
  listener(
    host: string,
    user: string,
    code: number,
  ): { client: RemotingClient; got: Request<unknown>[] } {
    const got: Request<unknown>[] = []
    const handle = (request: Request<unknown>) => {
      got.push(request)
      return success()
    }
    const registry = new HandlerRegistry().add(handler({ code, lane: 'admin', header: {}, handle }))
    const env = this.world.host(host).boot()
    const signer = new ServerSigner(credentialsFor(user))
    return { client: new RemotingClient({}, { env, log: silentLogger, registry, signer }), got }
  }
}
