// Damages one member of each topology in every way of cases.ts, and prints the table of the outcomes.
import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { TOPOLOGIES, type Topology } from '../../sim/damage/site.ts'
import { VERDICTS } from '../../sim/damage/trial.ts'
import { isSelected } from '../programs/driver.ts'
import { CASES, type Case } from './cases.ts'
import { type Result, Sweep } from './sweep.ts'

const [REPAIRED, DETECTED] = VERDICTS

function casesOf(topology: Topology): Case[] {
  return CASES.filter(
    ({ title, topologies }) =>
      (topologies?.includes(topology) ?? true) && isSelected(`${topology} ${title}`),
  )
}

function tableOf(columns: ReadonlyMap<Topology, readonly Result[]>): string[] {
  const topologies = TOPOLOGIES.filter((topology) => columns.has(topology))
  const row = (title: string, cells: readonly (string | number)[]): string =>
    title.padEnd(22) + cells.map((cell) => String(cell).padStart(9)).join('')
  const count = (topology: Topology, verdict: string): number =>
    columns.get(topology)!.filter((result) => result.verdict === verdict).length
  const rows = VERDICTS.map((verdict) =>
    row(
      verdict,
      topologies.map((one) => count(one, verdict)),
    ),
  )
  return [row('outcome', topologies), ...rows]
}

const selected = TOPOLOGIES.filter((topology) => casesOf(topology).length > 0)

test('no damage is silently wrong, is silently skipped or spreads', {
  concurrency: true,
}, async (t) => {
  ok(selected.length > 0, 'APOGEE_CASE selects no case')
  const columns = new Map<Topology, Result[]>()
  const sweeps = selected.map((topology) =>
    t.test(topology, async (own) => {
      const results: Result[] = []
      for await (const result of Sweep.run(topology, casesOf(topology))) results.push(result)
      const control = results.pop()!
      columns.set(topology, results)
      const lineOf = ({ detail, title, verdict }: Result): string =>
        `${title}: ${verdict}: ${detail}`
      for (const one of results) if (one.verdict === DETECTED) own.diagnostic(lineOf(one))
      // A replica always has an intact copy, so detection is not enough there.
      const allowed: string[] = topology === 'single' ? [REPAIRED, DETECTED] : [REPAIRED]
      const failures = results.filter(({ verdict }) => !allowed.includes(verdict))
      if (control.verdict !== REPAIRED) failures.unshift(control)
      deepEqual(failures.map(lineOf), [])
    }),
  )
  await Promise.all(sweeps)
  for (const line of tableOf(columns)) t.diagnostic(line)
})
