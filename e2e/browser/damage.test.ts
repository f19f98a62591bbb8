import { after, test } from 'node:test'
import type { MessageStore } from '@apogee/store'
import { startCluster } from 'apogee'
import { startApogeeProcess } from '../harness/apogee.ts'
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'
import { startChromium, Visitor } from './visitor.ts'

const LOG = '/var/lib/apogee/<img src=x onerror=alert(1)>/store/commitlog/00000000001073741824'

after(endAllProcesses)

test('the cluster page lists damage as text, in both languages and on a phone', async () => {
  await using cluster = await startCluster({ mode: 'raft' })
  const [first, second] = cluster.brokers.map(
    (broker) => (broker as unknown as { services: { store: MessageStore } }).services.store,
  )
  const queue = { kind: 'queue', file: '/store/consumequeue/orders/0', from: 0, to: 10 } as const
  const messages = [{ topic: '<b>orders</b>', queueId: 3, from: 1000, to: 1250 }]
  first!.damageReport.lost({ kind: 'log_file', file: LOG, from: 2 ** 30, to: 2 ** 31 }, messages)
  first!.damageReport.found({ kind: 'table', file: '/store/config/topics.json' })
  second!.damageReport.found(queue)
  second!.damageReport.repaired(queue)
  second!.options.scrubBytesPerSecond = 0
  const words = ['-n', cluster.nameservers.join(';'), '--port', '0']
  const { ports } = await startApogeeProcess('console', words, temporaryFolder('browser'))
  const url = `http://127.0.0.1:${ports.http}/console/#/cluster`
  await using browser = await startChromium()

  const visitor = await Visitor.arrive(browser, url, { viewport: { width: 1280, height: 900 } })
  for (const text of [
    LOG,
    'Lost messages: 250',
    '<b>orders</b> · Queue 3 · offsets 1000 to 1249',
    'has damage that awaits repair',
    'has repaired damage since its start',
    'Last full scrub',
    'Turned off',
  ])
    await visitor.sees(text)
  await visitor.check()
  await visitor.follow('Overview')
  await visitor.sees(/has no intact copy of commit log file .* 250 messages lost/)
  await visitor.sees('The scrub is turned off.')
  await visitor.check()

  const viewport = { width: 390, height: 844 }
  const phone = await Visitor.arrive(browser, url, { locale: 'zh-CN', viewport })
  await phone.sees('丢失的消息：250 条')
  await phone.check()
})
