import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { DedupTable } from './dedup-table.ts'

test('the table grows and evicts while its entry numbers pass 2^31 and 2^32', () => {
  for (const start of [2 ** 31 - 5, 2 ** 32 - 5]) {
    const table = new DedupTable()
    table['first'] = table['end'] = start
    for (let hash = 0; hash < 40; hash++) {
      table.makeRoom(20, 0)
      table.add(hash, 2 ** 40 + hash, start + hash)
      const oldest = Math.max(0, hash - 19)
      deepEqual(table.find(oldest, 0), [2 ** 40 + oldest])
      equal(table.find(oldest - 1, 0), null)
    }
  }
})
