// A broker and an unmodified Java client fetch their NameServers from the same URL.
import { deepEqual, equal } from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { startAddressServer } from 'apogee/testing'
import { BrokerNode } from '../harness/broker-node.ts'
import { rocketmqJars, rocketmqVersions, rootFolder } from '../harness/builds.ts'
import { javaArguments } from '../harness/java.ts'
import { startNamesrv } from '../harness/name-server.ts'
import { RunningProcess, temporaryFolder } from '../harness/processes.ts'
import { createTopic, waitForRoute } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'

const WAIT_MS = 60_000

async function startSender(dir: string, domain: string): Promise<RunningProcess> {
  const home = join(dir, 'java')
  const args = javaArguments({
    classPath: join(await rocketmqJars(rocketmqVersions.current), '*'),
    main: join(rootFolder, 'e2e/java/src/lookup/Sender.java'),
    args: [],
    home,
    properties: { 'rocketmq.namesrv.domain': domain },
  })
  return new RunningProcess({ name: 'sender', command: 'java', args, logFile: join(home, 'out') })
}

test('a NameServer is replaced through the address server while a Java client sends [full]', async (t) => {
  const dir = temporaryFolder('address-server')
  const old = await startNamesrv('apogee', join(dir, 'old'))
  t.after(() => old.kill())
  const replacement = await startNamesrv('apogee', join(dir, 'new'))
  t.after(() => replacement.kill())
  // Java fetches the list at its start, 10 s later, and then every two minutes, so its requests advance the list.
  const lists = [old.address, `${old.address};${replacement.address}`, replacement.address]
  let javaRequests = 0
  const server = await startAddressServer(t, (response, { headers }) => {
    const isJava = headers['user-agent']?.startsWith('Java') === true
    if (isJava) javaRequests++
    response.end(isJava && javaRequests === 1 ? lists[0] : lists[Math.min(javaRequests, 2)])
  })
  const broker = await BrokerNode.place({
    kind: 'apogee',
    dir: join(dir, 'broker'),
    brokerName: 'broker-a',
    brokerId: 0,
    role: 'ASYNC_MASTER',
    namesrvAddr: server.url,
    conf: { fetchNamesrvAddrInterval: 200, autoCreateTopicEnable: false },
  })
  t.after(() => broker.kill())
  await broker.start()
  await createTopic(broker.address, 'Before', 2)
  await waitForRoute(old.address, 'Before', WAIT_MS)

  const sender = await startSender(dir, server.domain)
  t.after(() => sender.kill())
  await sender.waitForLine(/^ready/, WAIT_MS)
  const results: string[] = []
  sender.onLine((line) => line.startsWith('result ') && results.push(line))
  const send = async (topic: string): Promise<void> => {
    const count = results.length
    sender.write(`${topic}\n`)
    await until('the result of a send', WAIT_MS, () => results.length > count, { pollMs: 10 })
  }
  await until('the second request of the client', WAIT_MS, async () => {
    await send('Before')
    return javaRequests >= 2
  })
  await waitForRoute(replacement.address, 'Before', WAIT_MS)
  await old.kill()
  await send('Before')
  // Only the replacement can have the route of this topic.
  await createTopic(broker.address, 'After', 2)
  await waitForRoute(replacement.address, 'After', WAIT_MS)
  await send('After')
  deepEqual(new Set(results), new Set(['result SEND_OK']))
  equal(new Set(server.paths.map((path) => path.split('?')[0])).size, 1)
})
