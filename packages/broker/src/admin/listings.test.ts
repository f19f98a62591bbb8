import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '@apogee/env/testing'
import { FIRST_PAGE, NEXT_PAGE_FIELD, PAGE_FIELD, ResponseCode } from '@apogee/protocol'
import type { Answer, Request } from '@apogee/remoting'
import { type Listing, Listings } from './listings.ts'

const ONE_ROW_PER_PAGE: Listing<number> = {
  rows: () => [1, 2, 3].values(),
  bytesOf: () => 2 ** 20,
  *encode(rows) {
    yield
    return Buffer.from(rows)
  },
}

test('a listing continues after a pause, and an abandoned one expires', async () => {
  const clock = new ManualClock()
  const listings = new Listings<number>(clock)
  const asker = { caller: { user: null }, connection: {} } as Request<unknown>
  const page = (token: string): Promise<Answer> =>
    listings.answer({ ...asker, fields: new Map([[PAGE_FIELD, token]]) }, ONE_ROW_PER_PAGE)
  const first = await page(FIRST_PAGE)
  clock.advance(120_000)
  const second = await page(first.fields!.get(NEXT_PAGE_FIELD)!)
  equal(second.code, ResponseCode.SUCCESS)
  clock.advance(240_000)
  equal((await page(second.fields!.get(NEXT_PAGE_FIELD)!)).code, ResponseCode.QUERY_NOT_FOUND)
})
