// A DNS server for tests: `node mock-resolver.ts ADDRESS FILE`. It answers questions for IPv4 addresses from a JSON file,
// which it reads again for each question.
import { createSocket } from 'node:dgram'
import { readFileSync } from 'node:fs'

export interface Zone {
  readonly delayMs: number
  readonly names: Readonly<Record<string, readonly string[]>>
}

const HEADER_BYTES = 12
const TYPE_A = 1
const ANSWER = 0x8180
const NO_SUCH_NAME = 3
/** A pointer to the name in the question, type A, class IN, a time to live of 0, and the length of the address. */
const RECORD_HEAD = [0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 0, 0, 4]

function answer(question: Buffer, { names }: Zone): Buffer {
  const labels: string[] = []
  let at = HEADER_BYTES
  for (; question[at] !== 0; at += question[at]! + 1) {
    labels.push(question.toString('latin1', at + 1, at + 1 + question[at]!))
  }
  const known = names[labels.join('.')]
  const addresses = question.readUInt16BE(at + 1) === TYPE_A ? (known ?? []) : []
  const head = Buffer.from(question.subarray(0, at + 5))
  head.writeUInt16BE(ANSWER | (known === undefined ? NO_SUCH_NAME : 0), 2)
  head.writeUInt16BE(addresses.length, 6)
  head.writeUInt32BE(0, 8)
  const records = addresses.map((one) => Buffer.of(...RECORD_HEAD, ...one.split('.').map(Number)))
  return Buffer.concat([head, ...records])
}

const [address, file] = process.argv.slice(2)
const socket = createSocket('udp4', (question, from) => {
  const zone = JSON.parse(readFileSync(file!, 'utf8')) as Zone
  setTimeout(() => socket.send(answer(question, zone), from.port, from.address), zone.delayMs)
})
socket.bind(53, address, () => process.stdout.write('listening\n'))
