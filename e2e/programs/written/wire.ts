// The formats that the C++ and C# clients have in common. This shares no code with Apogee.
import { equal } from 'node:assert/strict'
import { connect, type Socket } from 'node:net'
import { inflateSync } from 'node:zlib'
import { type Frame, FrameSplitter, flagResponse } from '../../harness/frames.ts'
import type { Fields } from '../../harness/raw-client.ts'
import { parseRecords, type StoredRecord } from '../../harness/records.ts'

export type Properties = Readonly<Record<string, string>>

export interface Message {
  readonly body: string
  readonly properties: Properties
}

export interface Received extends Message, Omit<StoredRecord, keyof Message> {
  readonly reconsumeTimes: number
  readonly storeHost: string
}

export type HeaderWriter = (code: number, opaque: number, fields: Fields) => string

const MAGIC_V1 = 0xdaa320a7
const COMPRESSED = 0x1
const IPV6_HOSTS = 0x30
/** Success, no offset, and the results of a pull without messages. */
const EXPECTED_CODES = [0, 19, 20, 21, 22]

export class Link {
  onRequest: (frame: Frame) => void = () => {}
  private readonly socket: Socket
  private readonly writeHeader: HeaderWriter
  private readonly pending: PromiseWithResolvers<Frame>[] = []

  constructor(address: string, writeHeader: HeaderWriter) {
    const [host, port] = address.split(':')
    const splitter = new FrameSplitter()
    this.writeHeader = writeHeader
    this.socket = connect(Number(port), host)
    this.socket.on('data', (chunk: Buffer) => {
      for (const frame of splitter.push(chunk)) {
        equal(frame.serializer, 'JSON')
        if ((frame.flag & flagResponse) === 0) this.onRequest(frame)
        else this.pending[frame.opaque]!.resolve(frame)
      }
    })
    this.socket.on('error', (error) => {
      for (const one of this.pending) one.reject(error)
    })
  }

  /** Rejects if the server refuses the request. */
  async call(code: number, fields: Fields, content: Buffer | string = ''): Promise<Frame> {
    const response = Promise.withResolvers<Frame>()
    const header = Buffer.from(this.writeHeader(code, this.pending.push(response) - 1, fields))
    const body = Buffer.from(content)
    this.socket.write(
      Buffer.concat([ints(4 + header.length + body.length, header.length), header, body]),
    )
    const frame = await response.promise
    if (!EXPECTED_CODES.includes(frame.code)) throw new Error(`request ${code}: ${frame.remark}`)
    return frame
  }

  close(): void {
    this.socket.destroy()
  }
}

function ints(...values: number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length)
  for (const [index, value] of values.entries()) bytes.writeInt32BE(value, 4 * index)
  return bytes
}

export function propertiesText(properties: Properties): string {
  return Object.entries(properties)
    .map(([name, value]) => `${name}\x01${value}\x02`)
    .join('')
}

/** Several messages form a batch. */
export function sendBody(messages: readonly Message[]): Buffer {
  if (messages.length === 1) return Buffer.from(messages[0]!.body)
  const parts = messages.flatMap((one) => {
    const body = Buffer.from(one.body)
    const properties = Buffer.from(propertiesText(one.properties))
    const head = ints(22 + body.length + properties.length, 0, 0, 0, body.length)
    return [head, body, ints(properties.length).subarray(2), properties]
  })
  return Buffer.concat(parts)
}

/** Throws where the clients would fail: they know only zlib, IPv4 hosts and short topic names. */
export function decodeMessages(bytes: Buffer): Received[] {
  const messages: Received[] = []
  let at = 0
  for (const record of parseRecords(bytes)) {
    const sysFlag = bytes.readInt32BE(at + 36)
    equal(bytes.readUInt32BE(at + 4), MAGIC_V1)
    equal(sysFlag & IPV6_HOSTS, 0)
    const body = (sysFlag & COMPRESSED) === 0 ? record.body : inflateSync(record.body)
    const pairs = record.properties.split('\x02').map((pair) => pair.split('\x01'))
    const properties = Object.fromEntries(pairs) as Properties
    messages.push({
      ...record,
      body: body.toString(),
      properties,
      reconsumeTimes: bytes.readInt32BE(at + 72),
      storeHost: `${bytes.subarray(at + 64, at + 68).join('.')}:${bytes.readInt32BE(at + 68)}`,
    })
    at += bytes.readInt32BE(at)
  }
  return messages
}
