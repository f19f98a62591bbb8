import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { recordAt } from './read-record.ts'

test('an offset inside a record causes no large read', async () => {
  const sizes: number[] = []
  const fetch = async (_offset: number, size: number): Promise<Buffer> => {
    sizes.push(size)
    return Buffer.alloc(size, 1)
  }
  const source = { reader: { fetch } } as unknown as Parameters<typeof recordAt>[0]
  equal(await recordAt(source, 100, 0), null)
  deepEqual(sizes, [8])
})
