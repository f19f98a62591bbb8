import { deepEqual, equal, match, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { explainJson, explainText, findKeys } from './explain.ts'

const namesOf = (word: string): string[] =>
  findKeys(word).map(({ file, row }) => `${file} ${row.key}`)

test('a key is found by its name in any case, or by a part of it', () => {
  deepEqual(namesOf('listenport'), ['broker.conf listenPort', 'namesrv.conf listenPort'])
  deepEqual(namesOf('InSyncReplicas'), ['broker.conf inSyncReplicas'])
  deepEqual(namesOf('flushDisk'), ['broker.conf flushDiskType'])
  throws(() => findKeys('brokerNmae'), { code: 'CONFIG_UNKNOWN_KEY', message: /brokerName\?/ })
  throws(() => findKeys(''), { code: 'CONFIG_UNKNOWN_KEY' })
})

test('people get meaning, default, values and when a change works, within the width', () => {
  const text = explainText(findKeys('inSyncReplicas')[0]!, 60)
  match(text, /^inSyncReplicas \(broker\.conf\)\n {2}Number of replicas/)
  match(text, /Default: 2; Apache's: 1\n[\s\S]*Values: 1 to 64\n {2}A change needs a restart\.\n$/)
  for (const line of text.split('\n')) equal(line.length <= 60, true, line)
  const refused = explainText(findKeys('enableSlaveActingMaster')[0]!, 200)
  match(refused, /the broker starts only with startWithoutActingMaster=true\. .*witness\.md\.\n$/s)
  match(explainText(findKeys('flushCommitLogLeastPages')[0]!, 80), /accepted and has no effect/)
})

test('programs get the same as data', () => {
  deepEqual(explainJson(findKeys('fileReservedTime')[0]!), {
    key: 'fileReservedTime',
    file: 'broker.conf',
    meaning:
      'Retention time of a commit log file, measured from its last message. A file is also kept until its delayed messages, unresolved transactions and in-flight POP messages are completed or copied forward.',
    hasEffect: true,
    type: 'int',
    default: 72,
    unit: 'hours',
    min: 1,
    changesAtRuntime: true,
  })
})

test('advertised addresses are reported as changeable at runtime', () => {
  for (const key of ['brokerIP1', 'advertisedPort', 'externalAddress', 'remotingAccessAddr']) {
    match(explainText(findKeys(key)[0]!, 80), /can be changed while the server runs/)
  }
})
