import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import type { ApogeeError } from '@apogee/base'
import type { Disk } from '@apogee/env'
import { checkStoppedStore } from '../check-stopped-store.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import { ReplicaPair } from '../replication/testing/replica-pair.ts'
import { fillFiles, SMALL_FILES } from '../replication/testing/small-files.ts'
import { openProblems } from './open-problems.ts'

const LOG = '/store/commitlog'
const fileOf = (disk: Disk, index: number): string => `${LOG}/${disk.list(LOG).at(index)}`

const HARMS = {
  'an intact log': () => {},
  'no log': (disk) => {
    for (const name of disk.list(LOG)) disk.remove(`${LOG}/${name}`)
  },
  'a gap': (disk) => disk.remove(fileOf(disk, 1)),
  'a truncated file': (disk) => {
    const file = disk.open(fileOf(disk, 1))
    file.truncate(1000)
    file.close()
  },
} satisfies Record<string, (disk: Disk) => void>

const CASES: [role: string, harm: keyof typeof HARMS, refusal?: string][] = [
  ['single master', 'an intact log'],
  ['single master', 'no log', 'STORE_LOG_MISSING'],
  ['single master', 'a gap', 'STORE_CORRUPT'],
  ['single master', 'a truncated file', 'STORE_CONFIG_MISMATCH'],
  ['master', 'no log'],
  ['master', 'a gap'],
  ['slave', 'no log'],
  ['slave', 'a truncated file'],
]

for (const [role, harm, code] of CASES) {
  test(`both checks predict ${code ?? 'the start'} for a killed ${role} with ${harm}`, async () => {
    const pair = new ReplicaPair(1, SMALL_FILES, SMALL_FILES)
    const { cluster } = pair
    await (role === 'single master' ? pair.startMaster() : pair.start())
    await fillFiles(pair)
    await cluster.pass(5000)
    const node = role === 'slave' ? pair.slave : pair.master
    node.kill()
    const env = node.simHost.boot()
    HARMS[harm](env.disk)
    const problems = openProblems(BrokerConfig.of(node.values), env)
    const { notes } = await cluster.settle(checkStoppedStore({ ...env, root: '/store' }))
    node.kill()

    const refusals = await node.start().then(
      () => [],
      (error: ApogeeError) => [`${error.code}: ${error.message}`],
    )
    equal(refusals[0]?.split(':')[0], code)
    deepEqual(
      problems.map((one) => `${one.code}: ${one.message}`),
      refusals,
    )
    deepEqual(
      notes.filter((note) => note.includes('does not start')),
      refusals.map((text) => `the broker does not start in its last role: ${text}`),
    )
  })
}
