import { once } from 'node:events'
import { type ClientHttp2Session, connect } from 'node:http2'
import type { Decoded } from '@apogee/base'
import { isMalformed } from '@apogee/base'

export interface GrpcReply {
  messages: Buffer[]
  status: string
  message: string | undefined
  headers: Record<string, unknown>
}

/** A gRPC client for tests, with Node's own HTTP/2. */
export class GrpcClient {
  readonly session: ClientHttp2Session

  /** With `tls`, accepts any certificate, as the clients of RocketMQ do. */
  constructor(address: string, tls = false) {
    const options = { rejectUnauthorized: false, maxSessionMemory: 200 }
    this.session = connect(`${tls ? 'https' : 'http'}://${address}`, options)
    this.session.on('error', () => {})
  }

  [Symbol.dispose](): void {
    this.session.destroy()
  }

  /** Calls a method with messages that have their heads already: see `framed`. */
  async call(
    path: string,
    messages: readonly Buffer[],
    more: Record<string, string> = {},
  ): Promise<GrpcReply> {
    const headers = {
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      ...more,
    }
    const stream = this.session.request(headers)
    const parts: Buffer[] = []
    const found: Record<string, unknown> = {}
    stream.on('response', (response) => Object.assign(found, response))
    stream.on('trailers', (trailers) => Object.assign(found, trailers))
    stream.on('data', (part: Buffer) => parts.push(part))
    for (const message of messages) stream.write(message)
    stream.end()
    await once(stream, 'close')
    const text = found['grpc-message']
    const message = typeof text === 'string' ? decodeURIComponent(text) : undefined
    const status = String(found['grpc-status'])
    return { messages: unframed(Buffer.concat(parts)), status, message, headers: found }
  }

  /** Calls a method of RocketMQ's service that takes one message and gives one. */
  async ask<T>(
    method: string,
    request: readonly Uint8Array[],
    decode: (bytes: Buffer) => Decoded<T>,
    further: Readonly<Record<string, string>> = {},
  ): Promise<T> {
    const path = `/apache.rocketmq.v2.MessagingService/${method}`
    const headers = { 'x-mq-client-id': 'test@1', 'x-mq-language': 'JAVA', ...further }
    const reply = await this.call(path, [framed(Buffer.concat(request))], headers)
    const answer = decode(reply.messages[0] ?? Buffer.alloc(0))
    if (reply.status !== '0' || isMalformed(answer)) throw new Error(JSON.stringify(reply))
    return answer
  }
}

/** Puts the head of gRPC before a message. */
export function framed(message: Buffer, flag = 0): Buffer {
  const head = Buffer.alloc(5, flag)
  head.writeUInt32BE(message.length, 1)
  return Buffer.concat([head, message])
}

function unframed(bytes: Buffer): Buffer[] {
  const messages: Buffer[] = []
  for (let at = 0; at < bytes.length; ) {
    const end = at + 5 + bytes.readUInt32BE(at + 1)
    messages.push(bytes.subarray(at + 5, end))
    at = end
  }
  return messages
}
