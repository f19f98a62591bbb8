import { deepEqual, ok } from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { removeTree } from '@apogee/store'
import { BrokerConfig } from '../config/broker-config.ts'
import { ReplicaPair } from '../replication/testing/replica-pair.ts'
import { storedTables, write } from '../replication/testing/table-damage.ts'
import { isStoreFile } from './store-files.ts'
import { storeProblems } from './store-problems.ts'

test('a master that has run without its log has no unknown file', async () => {
  const pair = new ReplicaPair(1)
  const { master } = pair
  await pair.startMaster()
  await pair.send('hidden')
  await master.stop()
  removeTree(master.simHost.disk, '/store/commitlog')
  await master.start()
  await master.stop()
  const { disk } = master.simHost
  ok(disk.exists('/store/config/missingLog.json'))
  deepEqual(storeProblems(BrokerConfig.of(master.values), disk), [])
  deepEqual(
    disk.list('/store').filter((name) => !isStoreFile(name)),
    [],
  )
})

test('both checks agree that a file is unknown', async () => {
  const pair = new ReplicaPair(1)
  const { master } = pair
  await pair.startMaster()
  await master.stop()
  for (const name of ['notes', 'missingLog'])
    write(master, `/store/config/${name}.json`, Buffer.from('{'))
  const problems = storeProblems(BrokerConfig.of(master.values), master.simHost.disk)
  deepEqual(
    problems.map(({ message }) => message.includes('notes.json')),
    [true],
  )
  const unused = storedTables(master).damage.filter(({ problem }) => problem.includes('not use'))
  deepEqual(
    unused.map(({ file }) => file),
    ['/store/config/notes.json'],
  )
})

// This finds files that a broker writes only in rare situations.
test('every table and apogee.* file whose path is in the sources is listed', () => {
  const cwd = `${import.meta.dirname}/../../..`
  const exclude = ['**/*.test.ts', '**/{testing,simulator,backup}/**']
  const paths = globSync('{broker,ha,store}/src/**/*.ts', { cwd, exclude }).flatMap((file) => {
    const source = readFileSync(`${cwd}/${file}`, 'utf8')
    return [...source.matchAll(/(?:\/(\w+\.json)|['/](apogee\.\w+))['`]/g)].map(
      ([, table, entry]) => entry ?? `config/${table}`,
    )
  })
  ok(paths.includes('config/missingLog.json') && paths.includes('apogee.raft'))
  deepEqual(
    paths.filter((path) => !isStoreFile(path)),
    [],
  )
})
