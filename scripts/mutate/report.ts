import { readFileSync } from 'node:fs'
import { relative } from 'node:path'
import type { Mutant } from './instrument.ts'
import type { Outcome } from './run-mutants.ts'

const PERCENT_MIN = 90
const COLUMNS_MAX = 140

export function isSufficient(outcomes: readonly Outcome[]): boolean {
  return percentOf(outcomes) >= PERCENT_MIN
}

export function summaryOf(outcomes: readonly Outcome[]): string {
  const count = (kind: Outcome): number => outcomes.filter((one) => one === kind).length
  const percent = Math.floor(percentOf(outcomes) * 10) / 10
  const counts = `${count('killed')} killed, ${count('hung')} hung, ${count('survived')} survived`
  return `${percent} % of ${outcomes.length} mutants (${counts}); at least ${PERCENT_MIN} % must die`
}

export function describeMutant({
  fileName,
  location: { end, start },
  replacement,
}: Mutant): string {
  const lines = readFileSync(fileName, 'utf8')
    .split('\n')
    .slice(start.line, end.line + 1)
  lines.push(lines.pop()!.slice(0, end.column))
  const original = lines.join('\n').slice(start.column)
  const place = `${relative('.', fileName)}:${start.line + 1}:${start.column + 1}`
  return `${place}\n  - ${oneLine(original)}\n  + ${oneLine(replacement)}`
}

function percentOf(outcomes: readonly Outcome[]): number {
  return (100 * outcomes.filter((one) => one !== 'survived').length) / outcomes.length
}

function oneLine(code: string): string {
  return code.replace(/\s+/g, ' ').slice(0, COLUMNS_MAX)
}
