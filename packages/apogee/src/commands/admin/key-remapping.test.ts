import { deepEqual, equal, match } from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { startCluster } from '../../embedded/start-cluster.ts'
import { testFolder } from '../../testing/apogee-process.ts'
import { runCli } from '../../testing/run-cli.ts'

const WARNING = /Sharding keys of orders will map to different queues/

test('every command that changes the writable queues warns before its output', async (t) => {
  await using cluster = await startCluster({ mode: 'multi-master' })
  const environment = { NAMESRV_ADDR: cluster.nameservers.join(';') }
  const folder = testFolder(t)
  const [list, file] = [join(folder, 'topics.json'), join(folder, 'a.yml')]
  writeFileSync(list, '[{"topicName":"orders","readQueueNums":16,"writeQueueNums":16}]')
  const cases: [line: string, warns: boolean][] = [
    ['topic create orders -b broker-a -w 4 --type fifo', false],
    ['topic create orders -b broker-a -r 12', false],
    [`metadata export ${file} -b broker-a --without-users`, false],
    ['topic create orders -b broker-b --dry-run', true],
    [`metadata apply ${file} -b broker-b --dry-run`, true],
    [`metadata apply ${file} -b broker-b --yes -o json`, true],
    [`metadata apply ${file} -b broker-b --yes`, false],
    ['topic order-conf orders -m put -v broker-a:4;broker-b:4', false],
    ['admin updateOrderConf -t orders -m put -v broker-a:4', true],
    ['namesrv set-config orderMessageEnable true --yes', true],
    ['kv put ORDER_TOPIC_CONFIG orders broker-b:4', true],
    ['kv put OTHER orders broker-a:1', false],
    ['kv delete ORDER_TOPIC_CONFIG orders --yes', true],
    ['admin updateTopic -c DefaultCluster -t orders -w 8', true],
    [`topic create-list -f ${list}`, true],
    ['topic perm orders -p 4 -b broker-b --yes', true],
    ['admin updateTopicPerm -t orders -p 6 -b broker-b', true],
    ['broker set-config brokerPermission 6 -b broker-a --yes', false],
    ['broker set-config brokerPermission 4 -b broker-a --yes', true],
    ['admin updateBrokerConfig -k brokerPermission -v 6 -c DefaultCluster --yes', true],
    ['broker drain broker-a --yes', true],
    ['admin addWritePerm -b broker-a', true],
    ['broker retire broker-b --dry-run', true],
    ['broker retire broker-b --cancel', true],
  ]
  for (const [line, warns] of cases) {
    const written: string[] = []
    const onOutput = (text: string): void => void written.push(text)
    const { code, err, out } = await runCli(line.split(' '), { environment, onOutput })
    deepEqual(
      [code, WARNING.test(written[0]!), WARNING.test(out)],
      [0, warns, false],
      `${line}: ${err}`,
    )
  }
  const refused = await runCli(['broker', 'drain', 'broker-a', '-o', 'json'], { environment })
  equal(refused.code, 2)
  match(JSON.stringify(JSON.parse(refused.err)), WARNING)
})
