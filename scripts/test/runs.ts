// The kinds of run, and the files that each takes from a suite. CONTRIBUTING.md describes them.
import { globSync } from 'node:fs'
import { testsUsing } from './imports.ts'
import type { Suite } from './suites.ts'

export const RUNS = ['gate', 'full', 'timing', 'explore'] as const
export type Run = (typeof RUNS)[number]

const BOUND = /^import \{[^}]*\bassertBound\b[^}]*\} from '@apogee\/base\/testing'/m
const NEW_SEED =
  /^import \{[^}]*\b(?:randomSeed|runSeed|fc)\b[^}]*\} from '@apogee\/base\/testing(?:\/fast-check)?'/m

export function filesOf(suite: Suite, run: Run): string[] {
  if (run === 'gate' && suite.kind !== 'unit') {
    return suite.gateFile === undefined ? [] : globSync(suite.gateFile).sort()
  }
  const files = suite.files().sort()
  if (run === 'timing') return testsUsing(files, BOUND)
  if (run === 'explore') return testsUsing(files, NEW_SEED)
  return files
}

/** Returns the environment variables that tell the tests of a suite about the run. */
export function variablesOf(suite: Suite, run: Run): Record<string, string> {
  if (run === 'gate') return {}
  return {
    APOGEE_FULL: '1',
    ...(run === 'timing' ? { APOGEE_TIMING: '1' } : {}),
    ...(suite.kind === 'long' ? { APOGEE_LONG: '1' } : {}),
  }
}
