// A normal client of the gRPC port, which must be served during an attack. It sends small messages, sends, receives and
// acknowledges large ones, and opens new connections with TLS.
import { equal } from 'node:assert/strict'
import { isMalformed } from '@apogee/base'
import {
  Code,
  decodeAckMessageResponse,
  decodeReceiveMessageResponse,
  decodeSendMessageResponse,
  encodeAckMessageRequest,
} from '@apogee/proxy/proto'
import { GrpcClient } from '@apogee/proxy/testing'
import { Traffic } from '../harness/traffic.ts'
import { grpcMessage, receiveRequest, resource, SERVICE, sendRequest } from './grpc-requests.ts'

export const HONEST = { small: 'honest_small', large: 'honest_large', group: 'honest_group' }
const LARGE_SIZE = 3_000_000

export async function send(client: GrpcClient, topic: string, size: number): Promise<void> {
  const answer = await client.ask(
    'SendMessage',
    sendRequest(topic, size),
    decodeSendMessageResponse,
  )
  equal(answer.status?.code, Code.OK, `${answer.status?.message}`)
}

export class HonestGrpcClient {
  private readonly client: GrpcClient
  private readonly loops: readonly [name: string, traffic: Traffic][]

  constructor(address: string) {
    this.client = new GrpcClient(address)
    const connectAndSend = async (): Promise<void> => {
      using client = new GrpcClient(address, true)
      await send(client, HONEST.small, 1000)
    }
    this.loops = [
      ['small', new Traffic().start(() => send(this.client, HONEST.small, 1000), { pauseMs: 20 })],
      ['large', new Traffic().start(() => this.passLargeMessage(), { pauseMs: 200 })],
      ['newcomer', new Traffic().start(connectAndSend, { pauseMs: 100 })],
    ]
  }

  /** The number of steps that each loop has finished. */
  get steps(): Record<string, number> {
    return Object.fromEntries(this.loops.map(([name, loop]) => [name, loop.latenciesMs.length]))
  }

  get errors(): string[] {
    return this.loops.flatMap(([name, loop]) =>
      loop.failures.map((one) => `${name}: ${one.reason}`),
    )
  }

  get slowestMs(): number {
    return Math.round(Math.max(...this.loops.flatMap(([, loop]) => loop.latenciesMs)))
  }

  async stop(): Promise<void> {
    await Promise.all(this.loops.map(([, loop]) => loop.stop()))
    this.client[Symbol.dispose]()
  }

  private async passLargeMessage(): Promise<void> {
    const { client } = this
    await send(client, HONEST.large, LARGE_SIZE)
    const request = grpcMessage(receiveRequest(HONEST.large, HONEST.group))
    const headers = { 'x-mq-client-id': 'honest' }
    const reply = await client.call(`${SERVICE}ReceiveMessage`, [request], headers)
    const answers = reply.messages.map(decodeReceiveMessageResponse)
    const [status, first] = answers.flatMap((one) => (isMalformed(one) ? [] : [one]))
    equal(first?.message?.body.length, LARGE_SIZE, `${status?.status?.message ?? reply.message}`)
    const { messageId, receiptHandle = '' } = first.message.systemProperties!
    const ack = encodeAckMessageRequest({
      topic: resource(HONEST.large),
      group: resource(HONEST.group),
      entries: [{ messageId, receiptHandle }],
    })
    equal((await client.ask('AckMessage', ack, decodeAckMessageResponse)).status?.code, Code.OK)
  }
}
