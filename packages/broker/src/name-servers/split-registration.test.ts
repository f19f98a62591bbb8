import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { isMalformed, silentLogger } from '@apogee/base'
import { fc } from '@apogee/base/testing/fast-check'
import { decodeBody, RequestCode, TopicList, TopicRouteData } from '@apogee/protocol'
import { RemotingClient, type Response } from '@apogee/remoting'
import { largeTopic, writeLargeTables } from '../testing/large-tables.ts'
import { ServerWorld } from '../testing/server-world.ts'
import { RegistrationPlan } from './registration-plan.ts'

type Row = readonly [name: string, value: number]

/** A broker's table, and a NameServer with the rule of Apache and of earlier versions. */
class Pair {
  readonly rows = new Map<string, Row>()
  readonly routes = new Map<string, Row>()
  readonly dataVersion = { stateVersion: 0, timestamp: 1000, counter: 0 }
  readonly plan: RegistrationPlan<Row>
  epoch = 0
  state: string | null = null
  private held = ''

  constructor(count: number) {
    const { dataVersion, rows } = this
    for (let index = 0; index < count; index++) rows.set(`t${index}`, [`t${index}`, 0])
    const topics = {
      dataVersion,
      get size() {
        return rows.size
      },
      all: () => rows.values(),
      select: (name: string) => rows.get(name),
    }
    this.plan = new RegistrationPlan({
      topics,
      partSize: () => 4,
      alwaysSplits: () => true,
      epoch: () => String(this.epoch),
    })
  }

  /** Sends one request, whose request or response may be lost. */
  send(lost: 'request' | 'response' | null = null): void {
    if (this.plan.isIdle) return
    const { topics, version } = this.plan.next()
    ok(topics.length <= 4)
    if (lost !== 'request') {
      const isChanged = JSON.stringify(version) !== this.held
      this.held = JSON.stringify(version)
      for (const row of topics)
        if (isChanged || !this.routes.has(row[0])) this.routes.set(row[0], row)
    }
    if (lost === null) this.plan.accepted(this.state, false)
    else this.plan.reset()
  }

  /** Returns the number of requests. */
  finish(): number {
    let requests = 0
    for (; !this.plan.isIdle; requests++) this.send()
    return requests
  }
}

test('a NameServer that compares data versions ends with every topic, whatever happens between the parts', () => {
  const kinds = fc.constantFrom(
    'send',
    'send',
    'request',
    'response',
    'set',
    'delete',
    'touch',
    'period',
  )
  fc.assert(
    fc.property(
      fc.integer({ min: 2, max: 20 }),
      fc.array(fc.tuple(kinds, fc.nat(24)), { maxLength: 40, size: 'max' }),
      (count, steps) => {
        const pair = new Pair(count)
        const { dataVersion, plan, rows } = pair
        for (const [kind, index] of steps) {
          const name = `t${index}`
          if (kind === 'send') pair.send()
          else if (kind === 'request' || kind === 'response') pair.send(kind)
          else if (kind === 'period') plan.wantAll()
          else dataVersion.counter++
          if (kind === 'set') {
            rows.set(name, [name, dataVersion.counter])
            plan.topicChanged(name)
          } else if (kind === 'delete' && rows.delete(name)) plan.topicDeleted(name)
          else if (kind === 'touch') {
            for (const key of rows.keys()) rows.set(key, [key, dataVersion.counter])
            pair.epoch++
            plan.wantAll()
          }
        }
        pair.finish()
        ok(plan.isComplete)
        for (const [name, row] of rows) deepEqual(pair.routes.get(name), row)
      },
    ),
    { numRuns: 500 },
  )
})

test('an unchanged table costs one request in each period while the route state stays the same', () => {
  const pair = new Pair(18)
  const period = (state: string | null): number => {
    pair.state = state
    pair.plan.wantAll()
    return pair.finish()
  }
  deepEqual(['1', '1', '2', '2', null, null].map(period), [5, 1, 5, 1, 5, 5])
})

test('a split table has routes, keeps a removed write permission, and follows deletions on both sides', async () => {
  const namesrv = { deleteTopicWithBrokerRegistration: true }
  const servers = new ServerWorld(1, { namesrv, values: { splitRegistrationSize: 20 } })
  const node = servers.node('10.0.0.1')
  writeLargeTables(node.simHost.disk, { topics: 100, groups: 0 })
  await servers.startNameServers()
  await node.start()
  const { config, outer, topics } = node.services
  await servers.until(() => outer.registeredCount === 1)
  const env = servers.world.host('10.0.2.1').boot()
  const client = new RemotingClient({}, { env, log: silentLogger })
  const ask = (code: number, fields: Record<string, string> = {}): Promise<Response> =>
    servers.settle(
      client.invoke(
        servers.nameservers[0]!,
        { code, fields: new Map(Object.entries(fields)) },
        3000,
      ),
    )
  const listed = async (): Promise<number | null> => {
    const list = decodeBody(
      TopicList,
      (await ask(RequestCode.GET_ALL_TOPIC_LIST_FROM_NAMESERVER)).body,
    )
    return isMalformed(list) ? null : list.topicList.length
  }
  const permOf = async (index: number): Promise<number | null> => {
    const { body } = await ask(RequestCode.GET_ROUTEINFO_BY_TOPIC, { topic: largeTopic(index) })
    const route = decodeBody(TopicRouteData, body)
    return isMalformed(route) ? null : route.queueDatas[0]!.perm
  }
  equal(await listed(), topics.size)

  await ask(RequestCode.WIPE_WRITE_PERM_OF_BROKER, { brokerName: config.values.brokerName })
  await ask(RequestCode.DELETE_TOPIC_IN_NAMESRV, { topic: largeTopic(90) })
  topics.delete([largeTopic(50)])
  await servers.pass(21_000)
  deepEqual(
    [await permOf(0), await permOf(50), await permOf(90), await permOf(99)],
    [4, null, 6, 4],
  )
  equal(await listed(), topics.size)

  topics.touch()
  await servers.settle(outer.waitUntilRegistered())
  deepEqual([await permOf(0), await permOf(99)], [6, 6])
  await node.stop()
  equal(await listed(), 0)
})
