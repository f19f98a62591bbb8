// The actions that programs request from the test, because an operator or another application would perform them.
import { equal } from 'node:assert/strict'
import { deflateSync, zstdCompressSync } from 'node:zlib'
import { ApogeeRequestCode, RequestCode } from '@apogee/protocol'
import { delayConf } from '../harness/delay-levels.ts'
import type { Frame } from '../harness/frames.ts'
import { codes, createGroup, createTopic, type Fields, RawClient } from '../harness/raw-client.ts'
import type { BrokerConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'

type Action = (site: Site, ...args: string[]) => Promise<string | undefined>

/** A cluster, and the way in which programs reach it. */
export interface Site {
  /** The only address that programs are given. */
  readonly address: string
  readonly namesrvAddr: string
  readonly masters: readonly { readonly address: string }[]
  /** Further actions, such as killing a server. */
  readonly actions?: Readonly<Record<string, Action>>
}

/** Apache's broker also counts the checks before a producer's first heartbeat, so their limit is raised. */
export const PROGRAM_CONF: BrokerConf = {
  ...delayConf,
  transactionTimeOut: 1000,
  transactionCheckInterval: 1000,
  transactionCheckMax: 1000,
  osPageCacheBusyTimeOutMills: 30_000,
}

const WAIT_MS = 100_000
const COMPRESSED = 0x1
const ZSTD = 0x200
const UNKNOWN_CODEC = 0x700

async function request(
  address: string,
  code: number,
  fields: Fields,
  body?: Buffer,
): Promise<Frame> {
  const client = await RawClient.connect(address)
  try {
    return await client.request(code, fields, body)
  } finally {
    client.close()
  }
}

/** Waits until a topic is on `all` masters, or on any. */
async function route(site: Site, topic: string, masters: string): Promise<string> {
  const count = masters === 'all' ? site.masters.length : 1
  const isRouted = async (): Promise<boolean> => {
    const { body } = await request(site.namesrvAddr, codes.routeByTopic, { topic })
    return body.toString().split('readQueueNums').length > count
  }
  await until(`a route for ${topic}`, WAIT_MS, isRouted, {
    pollMs: topic.startsWith('%DLQ%') ? 1000 : 100,
  })
  return topic
}

const ACTIONS: Readonly<Record<string, Action>> = {
  route,

  isProxied: (site) => Promise.resolve(String(site.address !== site.namesrvAddr)),

  async isApache(site) {
    const { body } = await request(
      site.masters.at(-1)!.address,
      RequestCode.GET_BROKER_RUNTIME_INFO,
      {},
    )
    return String(!body.includes('apogeeVersion'))
  },

  /** One queue on the `last` master, or two queues across `all`. */
  async topic(site, topic, masters, type?: string) {
    const chosen = masters === 'all' ? site.masters : site.masters.slice(-1)
    const queues = masters === 'all' ? 2 / chosen.length : 1
    const attributes = type === undefined ? {} : { attributes: `+message.type=${type}` }
    for (const { address } of chosen) await createTopic(address, topic, queues, attributes)
    return await route(site, topic, masters)
  },

  async retryTopic(site, group) {
    for (const { address } of site.masters) await createTopic(address, `%RETRY%${group}`, 1)
    return await route(site, `%RETRY%${group}`, 'all')
  },

  /** Creates a group for clients without their own retry limit, with two retries after one second each. */
  async group(site, group, kind) {
    const groupRetryPolicy = {
      type: 'CUSTOMIZED',
      customizedRetryPolicy: { next: [1000, 1000, 1000] },
    }
    const settings = {
      retryMaxTimes: 2,
      consumeMessageOrderly: kind === 'ordered',
      groupRetryPolicy,
    }
    for (const { address } of site.masters) await createGroup(address, group, settings)
  },

  /** Skips the first message of a topic on the last master. */
  async skipFirst(site, group, topic) {
    const place = { group, topic, queueId: 0, offset: 0 }
    equal(
      (await request(site.masters.at(-1)!.address, ApogeeRequestCode.SKIP_MESSAGE, place)).code,
      0,
    )
  },

  async popMode(site, topic, consumerGroup) {
    const body = Buffer.from(JSON.stringify({ topic, consumerGroup, mode: 'POP' }))
    const { address } = site.masters.at(-1)!
    equal((await request(address, codes.setMessageRequestMode, {}, body)).code, 0)
  },

  /** Waits for a producer's first heartbeat at the last master. */
  async producerKnown(site, producerGroup) {
    const { address } = site.masters.at(-1)!
    const isKnown = async (): Promise<boolean> =>
      (await request(address, RequestCode.GET_PRODUCER_CONNECTION_LIST, { producerGroup })).code ===
      0
    await until(`a heartbeat of ${producerGroup}`, WAIT_MS, isKnown, { pollMs: 400 })
  },

  /** Sends ok1 to ok5, and between them messages that some or all clients cannot decode. The broker may refuse those. */
  async undecodableBacklog(site, topic) {
    const send = (sysFlag: number, body: Buffer): Promise<Frame> => {
      const header = {
        a: 'other',
        b: topic,
        c: 'TBW102',
        d: 4,
        e: 0,
        f: sysFlag,
        g: Date.now(),
        h: 0,
      }
      return request(site.masters.at(-1)!.address, codes.sendMessageV2, header, body)
    }
    const text = Buffer.from('a body that is marked as compressed')
    const undecodable: [number, Buffer][] = [
      [COMPRESSED, text],
      [COMPRESSED, deflateSync(text).subarray(0, -10)],
      [COMPRESSED | ZSTD, zstdCompressSync('zstd')],
      [COMPRESSED | UNKNOWN_CODEC, deflateSync(text)],
    ]
    equal((await send(0, Buffer.from('ok1'))).code, 0)
    for (const [index, [sysFlag, body]] of undecodable.entries()) {
      await send(sysFlag, body)
      equal((await send(0, Buffer.from(`ok${index + 2}`))).code, 0)
    }
  },
}

export async function perform(
  site: Site,
  [name = '', ...args]: readonly string[],
): Promise<string> {
  const action = site.actions?.[name] ?? ACTIONS[name]
  if (action === undefined) throw new Error(`unknown action ${name}`)
  return (await action(site, ...args)) ?? ''
}
