// Apogee's published client under load. client-process.ts describes the commands and their output.
//   apogee-load.ts MODULE NAMESRV TOPIC singles|lists|auto-batch CLIENT_OPTIONS_JSON
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'

const LIST_BYTES = 64 * 1024
const IN_FLIGHT = { singles: 64, lists: 8, 'auto-batch': 1024 }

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

async function produce(size: number, warmupSeconds: number, seconds: number): Promise<void> {
  await using mq = new RocketMQ(clientOptions)
  const autoBatch = mode === 'auto-batch'
  const producer = await mq.producer({
    group: 'bench_batches',
    compress: false,
    ...(autoBatch ? { autoBatch } : {}),
  })
  const body = Buffer.alloc(size, 'x')
  const listLength = Math.floor(LIST_BYTES / size)
  let stored = 0
  let isRunning = true
  const sendSingles = async (): Promise<void> => {
    while (isRunning) {
      await producer.send({ topic, body })
      stored++
    }
  }
  const sendLists = async (): Promise<void> => {
    while (isRunning) {
      const messages = []
      for (let index = 0; index < listLength; index++) messages.push({ topic, body })
      await producer.send(messages)
      stored += listLength
    }
  }
  const measure = async (): Promise<void> => {
    await sleep(warmupSeconds * 1000)
    stored = 0
    const beganMs = begin()
    await sleep(seconds * 1000)
    end(stored, beganMs)
    isRunning = false
  }
  const length = IN_FLIGHT[mode as keyof typeof IN_FLIGHT]
  await Promise.all([
    measure(),
    ...Array.from({ length }, mode === 'lists' ? sendLists : sendSingles),
  ])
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
  if (command === 'produce') await produce(Number(first), Number(second), Number(third))
  else if (command === 'consume') await consume(first, Number(second), Number(third))
  else throw new Error(`no command ${command}`)
  console.log(`done ${++commands}`)
}
