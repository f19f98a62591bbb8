import { deepEqual, equal, rejects, throws } from 'node:assert/strict'
import { appendFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { testFolder } from '../../testing/apogee-process.ts'
import { checkFits } from './check-fits.ts'
import { readOptions, saveOptions } from './cluster-options.ts'
import { clusterShape, planNodes, portBase } from './cluster-plan.ts'
import { chooseMaster, writeMaster } from './master-files.ts'
import { confValues, readNodes, writeNodes } from './node-folders.ts'

/** The search for free ports opens them briefly, so it must stay above the ports of other tests. */
const BASE_PORT = 62_000
const SETTINGS = [
  { key: 'fileReservedTime', value: '12' },
  { key: 'haSharedSecret', value: 'back\\slash #hash' },
]

function settingsIn(dir: string): [string, string][][] {
  return readNodes(dir).map(({ conf }) =>
    [...confValues(conf)]
      .map(([key, value]): [string, string] => [key, value.replace(dir, '')])
      .sort(([a], [b]) => a.localeCompare(b)),
  )
}

test('an added master has the configuration that it would have had from the beginning, in every topology', async (t) => {
  const shapes = [
    ['multi-master', {}],
    ['async-replica', { slaves: 2 }],
    ['sync-replica', {}],
    ['raft', {}],
    ['raft', { witness: true }],
  ] as const
  for (const [mode, counts] of shapes) {
    const [grown, whole] = [1, 2].map((masters) => {
      const dir = testFolder(t)
      const nodes = planNodes(clusterShape(mode, { ...counts, masters }), portBase(BASE_PORT))
      writeNodes(dir, nodes, SETTINGS, '0.0.0.0')
      return dir
    }) as [string, string]
    const port = BASE_PORT + 20 + 10 * (readNodes(grown).length - 1)
    const master = { ...(await chooseMaster(grown, readNodes(grown), undefined)), port }
    deepEqual(writeMaster(grown, readNodes(grown), master), [])
    deepEqual(settingsIn(grown), settingsIn(whole), mode)
    // An interruption may have left any of the files unwritten.
    rmSync(readNodes(grown).at(-1)!.conf)
    writeMaster(grown, readNodes(grown), master)
    deepEqual(settingsIn(grown), settingsIn(whole), mode)
  }
})

test("one broker's paths and addresses are not copied, and the original command still fits", async (t) => {
  const dir = testFolder(t)
  writeNodes(dir, planNodes(clusterShape('single', {}), portBase(BASE_PORT)), [])
  appendFileSync(
    join(dir, 'broker-a', 'broker.conf'),
    'storePathCommitLog=/log\nadvertisedPort=1\n',
  )
  await rejects(chooseMaster(dir, readNodes(dir), 'namesrv-1'), { code: 'CLUSTER_OPTION_INVALID' })
  const master = await chooseMaster(dir, readNodes(dir), 'extra')
  deepEqual(writeMaster(dir, readNodes(dir), master), ['storePathCommitLog', 'advertisedPort'])
  equal(confValues(join(dir, 'extra', 'broker.conf')).has('storePathCommitLog'), false)
  saveOptions(dir, { addedMasters: [master] })
  checkFits(dir, readNodes(dir), { dir, set: [], mode: 'single', masters: 1 })
  checkFits(dir, readNodes(dir), { dir, set: [], mode: 'multi-master', masters: 2 })
  throws(() => checkFits(dir, readNodes(dir), { dir, set: [], masters: 3 }), /the cluster has 2/)
})

test('a mistake in options.json is an error', (t) => {
  const dir = testFolder(t)
  for (const text of ['{"tlsCertt": "a"}', '{"logFiles": 0}', '{"addedMasters": [null]}', '[]']) {
    writeFileSync(join(dir, 'options.json'), text)
    throws(() => readOptions(dir), { code: 'CLUSTER_FOLDER' }, text)
  }
})
