import { deepEqual, equal, throws } from 'node:assert/strict'
import { test } from 'node:test'
import type { Machine } from '../measure/machine.ts'
import type { ScenarioResult } from '../report/result.ts'
import { fillBlocks, withSpread } from './markdown.ts'
import { figureOf, problemsOf } from './results.ts'

function result(scenario: string, changes: Partial<Machine> = {}): ScenarioResult {
  const hardware = { cpuModel: 'cpu', cores: 2, memoryGiB: 8, disk: 'ext4' }
  const software = { kernel: 'Linux', node: 'v26', java: null, commit: 'abc', dirty: false }
  const samples = [12_345, 30_000, 9000].map((rate, round) => ({
    candidate: 'apogee',
    shape: '1x64',
    round,
    values: { rate },
  }))
  const machine = { ...hardware, ...software, ...changes }
  return { scenario, startedAt: '', machine, options: {}, samples, rows: [], notes: [] }
}

test('results may be missing or come from different commits, but each commit must be clean', () => {
  const problems = (...more: ScenarioResult[]): string[] =>
    problemsOf([result('a'), ...more], ['a', 'b'])
  deepEqual(problems(result('b')), [])
  deepEqual(problems(), [])
  deepEqual(problems(result('b'), result('b')), ['b has more than one result'])
  deepEqual(problems(result('b'), result('c')), ['c is not a published scenario'])
  deepEqual(problems(result('b', { dirty: true })), ['b was measured with uncommitted changes'])
  deepEqual(problems(result('b', { commit: 'd' })), [])
  deepEqual(problems(result('b', { cores: 4 })), [])
})

test('a figure shows its median and spread, and a missing figure is an error', () => {
  const results = [result('a')]
  equal(withSpread(figureOf(results, ['a', '1x64', 'rate'], 'apogee')), '12,300 (9,000–30,000)')
  throws(() => figureOf(results, ['a', '1x64', 'rate'], 'nats'), /a has no rate for nats/)
  throws(() => figureOf(results, ['a', '1x64', 'cpu'], 'apogee'), /a has no cpu/)
})

test('fillBlocks replaces only generated text, and rejects missing or unknown blocks', () => {
  const page = (text: string): string => `a\n<!-- bench:x -->\n\n${text}\n\n<!-- /bench -->\nb`
  equal(fillBlocks(page('old'), { x: 'new' }), page('new'))
  throws(() => fillBlocks('a', { x: 'new' }), /must have the blocks/)
  throws(() => fillBlocks(page('old'), {}), /must have the blocks/)
})
