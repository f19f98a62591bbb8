// Only the two functions named shortenLog may remove records from a commit log, so that no caller can skip a required step.
import { deepEqual } from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { test } from 'node:test'

const STORE = 'packages/store/src'
const OF_STORE = `${STORE}/shorten-log.ts`
const OF_BROKER = 'packages/broker/src/replication/shortening/shorten-log.ts'
const TEST_CODE = /\.(?:test|fixture)\.ts$|\/(?:testing|simulator)\//
const COMMENT = /^\s*\/?\*.*|\/\/.*/gm

const sources = globSync('packages/*/src/**/*.ts')
  .filter((path) => !TEST_CODE.test(path))
  .map((path) => ({ path, code: readFileSync(path, 'utf8').replace(COMMENT, '') }))

function filesWith(pattern: RegExp): string[] {
  return sources
    .filter(({ code }) => pattern.test(code))
    .map(({ path }) => path)
    .sort()
}

test("only the store's shortenLog removes or truncates the files of the log", () => {
  deepEqual(filesWith(/\bfiles\.(?:dropFirst|truncateAt|removeAll)\(|\blog\.truncate\(/i), [
    OF_STORE,
  ])
})

test("only retention, recovery, Raft and a closed store import the store's shortenLog", () => {
  deepEqual(filesWith(/^import .*\bshortenLog\b.* from '\.+\/shorten-log\.ts'/m), [
    `${STORE}/lifecycle/maintenance.ts`,
    `${STORE}/lifecycle/recover-store.ts`,
    `${STORE}/lifecycle/truncate-closed-log.ts`,
    `${STORE}/raft-log.ts`,
  ])
})

test("only the broker's shortenLog shortens a closed store", () => {
  deepEqual(filesWith(/\b(?:discard|truncate)ClosedLog\b/), [
    OF_BROKER,
    `${STORE}/lifecycle/truncate-closed-log.ts`,
    `${STORE}/mod.ts`,
  ])
})
