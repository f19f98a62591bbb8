import { deepEqual, equal, match, notEqual, ok, rejects } from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { type TestContext, test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { RocketMQ } from '@apogee/client'
import { launcherPath } from '../../own-package.ts'
import { testFolder } from '../../testing/apogee-process.ts'
import { ControlledCluster } from './controlled-cluster.ts'
import { LINE_BYTES_MAX } from './serve-lines.ts'

interface Response {
  ok: boolean
  error?: { code: string; message: string }
  nameservers: string[]
  nowMs: number
  nodes: { name: string; role: string; running: boolean }[]
  messages: { bodyBase64: string; keys: string[]; tags: string | null }[]
}

const EMBED = [launcherPath(), 'embed']
const START = { op: 'start', version: 1, time: 'virtual', topics: ['orders'] }

/** Runs a program that has the streams of `apogee embed`, in an empty working, home and temporary directory. */
function run(t: TestContext, args: readonly string[] = EMBED) {
  const folder = testFolder(t)
  const env = { ...process.env, HOME: folder, TMPDIR: folder }
  const child = spawn(process.execPath, args, {
    cwd: folder,
    env,
    stdio: ['pipe', 'pipe', 'ignore'],
  })
  t.after(() => child.kill('SIGKILL'))
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  const ask = async (request: object | string): Promise<Response> => {
    child.stdin.write(`${typeof request === 'string' ? request : JSON.stringify(request)}\n`)
    return JSON.parse((await lines.next()).value as string) as Response
  }
  return { ask, child, folder, lines }
}

function bodiesOf({ messages }: Response): string[] {
  return messages.map(({ bodyBase64 }) => Buffer.from(bodyBase64, 'base64').toString())
}

test('a session sends, advances time, restarts the broker, and leaves no files', async (t) => {
  const { ask, child, folder } = run(t)
  const { nameservers, nowMs } = await ask(START)
  ok((await ask({ op: 'createTopic', topic: 'steps', queues: 3 })).ok)
  const bodies = ['一', 'two', 'three', 'four', 'five']
  {
    await using mq = new RocketMQ({ nameservers, logger: false })
    const producer = await mq.producer()
    for (const body of bodies) await producer.send({ topic: 'steps', body, keys: 'A1' })
    await producer.send({ topic: 'orders', body: 'later', delayLevel: 5 })
  }
  const steps = await ask({ op: 'messages', topic: 'steps' })
  deepEqual(bodiesOf(steps), bodies)
  deepEqual([steps.messages[0]!.keys, steps.messages[0]!.tags], [['A1'], null])
  deepEqual(bodiesOf(await ask({ op: 'messages', topic: 'orders' })), [])
  ok((await ask({ op: 'advance', ms: 61_000 })).nowMs >= nowMs + 61_000)
  deepEqual(bodiesOf(await ask({ op: 'messages', topic: 'orders' })), ['later'])

  const { nodes } = await ask({ op: 'kill', node: 'broker-a' })
  deepEqual(
    nodes.map(({ running }) => running),
    [true, false],
  )
  equal((await ask({ op: 'messages', topic: 'orders' })).error?.code, 'EMBED_NO_MASTER')
  await ask({ op: 'restart', node: 'broker-a' })
  deepEqual(bodiesOf(await ask({ op: 'messages', topic: 'steps' })), bodies)

  child.stdin.end()
  deepEqual(await once(child, 'exit'), [0, null])
  deepEqual(readdirSync(folder), [])
})

test('every bad line gets one error, and the cluster stays up', async (t) => {
  const { ask } = run(t)
  const fails = async (request: object | string, code: string, text: RegExp): Promise<void> => {
    const { error, ok: isOk } = await ask(request)
    deepEqual([isOk, error?.code], [false, code])
    match(error!.message, text)
  }
  await fails({ op: 'status' }, 'EMBED_NOT_STARTED', /start/)
  await fails({ ...START, version: 2, novel: 1 }, 'EMBED_VERSION_UNSUPPORTED', /version 1, not 2/)
  await fails({ ...START, config: { flushDiskTyp: 1 } }, 'CLUSTER_OPTION_INVALID', /flushDiskType/)
  const { nameservers } = await ask(`\uFEFF${JSON.stringify({ ...START, time: 'real' })}\r`)
  const malformed: [object | string, RegExp][] = [
    ['', /not JSON/],
    ['{"op":', /not JSON/],
    ['null', /JSON object/],
    ['x'.repeat(LINE_BYTES_MAX + 1), /longer than/],
    [{ op: 'toString' }, /op must be one of/],
    [{ op: 'start' }, /version must be/],
    [{ ...START, topics: 'orders' }, /topics must be/],
    [{ ...START, config: { a: null } }, /config must be/],
    [{ op: 'messages', topik: 'orders' }, /unknown field topik/],
    [{ op: 'advance', ms: -1 }, /ms must be/],
    [{ op: 'advance', ms: 1e15 }, /ms must be/],
  ]
  for (const [request, text] of malformed) await fails(request, 'EMBED_REQUEST_INVALID', text)
  await fails(START, 'EMBED_ALREADY_STARTED', /already/)
  await fails({ op: 'advance', ms: 1 }, 'CLUSTER_TIME_REAL', /virtual/)
  await fails({ op: 'kill', node: 'x' }, 'EMBED_NODE_UNKNOWN', /namesrv-1, broker-a/)
  await fails({ op: 'createTopic', topic: 'a b' }, 'CLUSTER_TOPIC_REFUSED', /a b/)
  deepEqual((await ask({ op: 'status' })).nameservers, nameservers)
})

test('the process ends with a killed parent, even during an advance and with its input open', async (t) => {
  const parent = `require('node:child_process').spawn(process.execPath, ${JSON.stringify(EMBED)}, { stdio: 'inherit' })`
  const { ask, child, lines } = run(t, ['--eval', parent])
  notEqual((await ask(START)).nameservers.length, 0)
  await new Promise((sent) => child.stdin.write('{"op":"advance","ms":31536000000}\n', sent))
  child.kill('SIGKILL')
  equal((await lines.next()).done, true)
})

test('the process exits during an advance when its output is closed, as when a launcher has started it', async (t) => {
  const { ask, child } = run(t)
  await ask(START)
  child.stdin.write('{"op":"advance","ms":31536000000}\n')
  child.stdout.destroy()
  deepEqual(await once(child, 'exit'), [0, null])
})

test('a topic that exceeds a limit of the response is an error, not a partial result', async (t) => {
  const cluster = new ControlledCluster(silentLogger, { messagesMax: 2, bodyBytesMax: 10 })
  t.after(() => cluster.close())
  const { nameservers } = (await cluster.execute({ op: 'start', version: 1 })) as Response
  await using mq = new RocketMQ({ nameservers, logger: false })
  const producer = await mq.producer()
  for (const body of 'abc') await producer.send({ topic: 'many', body })
  await producer.send({ topic: 'large', body: 'eleven byte' })
  for (const topic of ['many', 'large'])
    await rejects(cluster.execute({ op: 'messages', topic }), { code: 'EMBED_RESPONSE_TOO_LARGE' })
})
