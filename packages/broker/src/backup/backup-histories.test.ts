import { ok } from 'node:assert/strict'
import { test } from 'node:test'
import { byForm, seeds } from '@apogee/base/testing'
import { BackupHistory, type Tally } from './testing/backup-history.ts'

test('backups under load restore to a part of the log with everything that was acknowledged before them [full]', async (t) => {
  const tally: Tally = { backups: 0, killed: 0, crashes: 0, restores: 0, expired: 0 }
  const all = seeds({ quick: 2, long: 12 })
  const [steps, restores] = byForm({ quick: [200, 2], long: [500, 4] })
  await all.each((seed) => new BackupHistory(seed, tally).play(steps!, restores!))
  t.diagnostic(JSON.stringify(tally))
  const expected = byForm({ quick: [tally.restores], long: Object.values(tally) })
  ok(all.isReplay || expected.every((count) => count > 0), JSON.stringify(tally))
})
