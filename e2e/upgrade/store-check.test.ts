// The stores of earlier versions are intact, so a check must find no damage in them.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { globSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { test } from 'node:test'
import { checkStoppedStore } from '@apogee/broker'
import { nodeEnv } from '@apogee/env/node'
import { temporaryFolder } from '../harness/processes.ts'
import { FIXTURES, fixtures, unpack } from './stores.ts'

for (const [commit, names] of Object.entries(FIXTURES)) {
  for (const name of names.filter((one) => !one.endsWith('backup'))) {
    test(`store check finds no damage in ${name} of ${commit}`, async () => {
      const folder = temporaryFolder('store-check')
      await unpack(join(fixtures, commit, `${name}.tar.gz`), folder)
      // The check refuses an unfinished conversion.
      const roots = globSync(`${folder}/**/commitlog`)
        .map(dirname)
        .filter((root) => basename(root) !== 'begun')
      ok(roots.length > 0)
      for (const root of roots) {
        const { crashed, damage, entries, records } = await checkStoppedStore({
          ...nodeEnv(),
          root,
        })
        deepEqual(damage, [])
        equal(entries > 0 || records === 0 || crashed, true, root)
      }
    })
  }
}
