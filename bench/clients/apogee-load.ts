// Apogee's published client under load. client-process.ts describes the commands and their output.
//   apogee-load.ts MODULE NAMESRV TOPIC singles|bare-hash|lists|auto-batch CLIENT_OPTIONS_JSON
import { createInterface } from 'node:readline'
import type { Producer } from '@apogee/client'
import { bareHash } from '../ceilings/bare-hash.ts'

interface Turn {
  readonly producer: Producer
  readonly body: Buffer
  stored: number
  isRunning: boolean
}

const LIST_BYTES = 64 * 1024
const IN_FLIGHT = { singles: 64, 'bare-hash': 64, lists: 8, 'auto-batch': 1024 }

const [module = '', nameservers = '', topic = '', mode, json = '{}'] = process.argv.slice(2)
const clientOptions = { nameservers, ...(JSON.parse(json) as object) }
const { RocketMQ } = (await import(module)) as typeof import('@apogee/client')

function begin(): number {
  console.log('begin')
  return performance.now()
}

function end(count: number, beganMs: number): void {
  console.log(`end ${count} ${(performance.now() - beganMs) / 1000}`)
}

let started: Producer | undefined

async function produce(size: number, seconds: number): Promise<void> {
  const autoBatch = mode === 'auto-batch'
  started ??= await new RocketMQ(clientOptions).producer({
    group: 'bench_batches',
    compress: false,
    ...(autoBatch ? { autoBatch } : {}),
  })
  const turn = { producer: started, body: Buffer.alloc(size, 'x'), stored: 0, isRunning: true }
  const beganMs = begin()
  setTimeout(() => {
    turn.isRunning = false
  }, seconds * 1000)
  const length = IN_FLIGHT[mode as keyof typeof IN_FLIGHT]
  await Promise.all(
    Array.from({ length }, () => (mode === 'lists' ? sendLists : sendSingles)(turn)),
  )
  end(turn.stored, beganMs)
}

async function sendSingles(turn: Turn): Promise<void> {
  while (turn.isRunning) {
    if (mode === 'bare-hash') bareHash()
    await turn.producer.send({ topic, body: turn.body })
    turn.stored++
  }
}

async function sendLists(turn: Turn): Promise<void> {
  const { producer, body } = turn
  const listLength = Math.floor(LIST_BYTES / body.length)
  while (turn.isRunning) {
    const messages = []
    for (let index = 0; index < listLength; index++) messages.push({ topic, body })
    await producer.send(messages)
    turn.stored += listLength
  }
}

async function consume(group: string, skipped: number, count: number): Promise<void> {
  await using mq = new RocketMQ(clientOptions)
  const consumer = await mq.consumer({ group, subscriptions: { [topic]: '*' }, from: 'first' })
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  let seen = 0
  let beganMs = 0
  await consumer.run((message) => {
    if (message.body.length === 0) reject(new Error('a message has no body'))
    if (++seen === skipped) beganMs = begin()
    else if (seen === skipped + count) {
      end(count, beganMs)
      resolve()
    }
  })
  await promise
}

let commands = 0
for await (const line of createInterface({ input: process.stdin })) {
  const [command, first = '', second, third] = line.split(' ')
  if (command === 'produce') await produce(Number(first), Number(second))
  else if (command === 'consume') await consume(first, Number(second), Number(third))
  else throw new Error(`no command ${command}`)
  console.log(`done ${++commands}`)
}
process.exit()
