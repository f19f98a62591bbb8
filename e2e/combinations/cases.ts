// Selects the cases that run with real clients.
import { ok } from 'node:assert/strict'
import { cover } from '../../sim/combinations/cover.ts'
import {
  type Case,
  DIMENSIONS,
  type Exclusion,
  exclude,
  titleOf,
} from '../../sim/combinations/dimensions.ts'

const INTERRUPTIONS = Object.keys(DIMENSIONS.interruption) as Case['interruption'][]

/** Combinations that a real client cannot run, in addition to the general ones. */
const EXCLUSIONS: readonly Exclusion[] = [
  exclude(
    'the Go client has no fallback: it retries in memory when a send-back request fails',
    ['client', 'handling'],
    ({ client, handling }) => client === 'go' && handling.some((one) => one.usesFallback === true),
  ),
  exclude(
    "Java's transactional producer rejects a message that has a delay property, as a received scheduled message does",
    ['client', 'kind', 'handling'],
    ({ client, handling, kind }) =>
      client === 'java' &&
      kind.delay !== undefined &&
      handling[0]!.forward?.transaction !== undefined,
  ),
  exclude(
    'a gRPC delivery that an interruption loses uses up an attempt, so the handler may see fewer before the dead letter',
    ['client', 'handling', 'interruption'],
    ({ client, handling, interruption }) =>
      client === 'grpc' &&
      interruption.event !== undefined &&
      handling.some(({ end }) => end === 'dead-letter'),
  ),
]

/** Returns the cases of one cluster, or those whose titles have all words of APOGEE_CASE. */
export function casesOf(interruption: Case['interruption']): Case[] {
  const wanted = process.env['APOGEE_CASE']
  if (wanted === undefined) return allCasesOf(interruption)
  const words = wanted.trim().split(/\s+/)
  const selected = INTERRUPTIONS.flatMap(allCasesOf).filter((names) =>
    words.every((word) => titleOf(names).split(' ').includes(word)),
  )
  ok(selected.length > 0, `APOGEE_CASE must have words of a test title, but is "${wanted}"`)
  return selected.filter((names) => names.interruption === interruption)
}

/** An interruption excuses duplicates, so the cases without one cover all pairs of the other dimensions by themselves. */
function allCasesOf(interruption: Case['interruption']): Case[] {
  const others = exclude(
    'another cluster runs the case',
    ['interruption'],
    (_, names) => names.interruption !== interruption,
  )
  const pairs = cover(2, INTERRUPTIONS.indexOf(interruption) + 1, [...EXCLUSIONS, others])
  return interruption === 'none' ? withFewLargeBodies(pairs) : withEveryRow(pairs)
}

/** Large bodies take most of the time, so only the cases that their pairs need keep them. */
function withFewLargeBodies(cases: readonly Case[]): Case[] {
  const large = cases.filter(({ size }) => size === 'body-limit')
  const needed = withEveryRow(large)
  return cases.map((names) =>
    large.includes(names) && !needed.includes(names) ? { ...names, size: 'small' } : names,
  )
}

/** Returns a few of the cases, which together have every row, and every type of consumer of every client. */
function withEveryRow(cases: readonly Case[]): Case[] {
  const rowsIn = (names: Case): string[] => [
    ...titleOf(names).split(' '),
    `${names.client} ${names.consumer}`,
  ]
  const missing = new Set(cases.flatMap(rowsIn))
  const gain = (names: Case): number => rowsIn(names).filter((row) => missing.has(row)).length
  const chosen: Case[] = []
  while (missing.size > 0) {
    const best = cases.reduce((a, b) => (gain(b) > gain(a) ? b : a))
    for (const row of rowsIn(best)) missing.delete(row)
    chosen.push(best)
  }
  return chosen
}
