// The kinds of run, and the files that each takes from a suite. CONTRIBUTING.md describes them.
import { globSync } from 'node:fs'
import { testsUsing } from './imports.ts'
import type { Suite } from './suites.ts'

export const RUNS = ['gate', 'release', 'compatibility', 'full', 'timing', 'explore'] as const
export type Run = (typeof RUNS)[number]

const BOUND = /^import \{[^}]*\bassertBound\b[^}]*\} from '@apogee\/base\/testing'/m
const NEW_SEED =
  /^import \{[^}]*\b(?:randomSeed|runSeed|fc)\b[^}]*\} from '@apogee\/base\/testing(?:\/fast-check)?'/m
const OMITS_CASES = /^import \{[^}]*\bisReleaseRun\b[^}]*\} from '@apogee\/base\/testing'/m

/**
 * The files that need Apache's servers, an old client, an earlier release or a container. A file that uses
 * `isReleaseRun` is in both runs, whether or not it is listed here.
 */
const COMPATIBILITY = [
  'e2e/{bridges,containers,differential,exchange,junit,migration}/*.test.ts',
  'e2e/access/verdicts.test.ts',
  'e2e/browser/apache.test.ts',
  'e2e/client/{batch-queues,behaviour/apache}.test.ts',
  'e2e/grpc/mixed.test.ts',
  'e2e/kubernetes/chart.test.ts',
  'e2e/upgrade/downgrade.test.ts',
]

export function filesOf(suite: Suite, run: Run): string[] {
  if (run === 'gate' && suite.kind !== 'unit') {
    return suite.gateFile === undefined ? [] : globSync(suite.gateFile).sort()
  }
  const files = suite.files().sort()
  if (run === 'timing') return testsUsing(files, BOUND)
  if (run === 'explore') return testsUsing(files, NEW_SEED)
  if (run === 'release' || run === 'compatibility') return divide(suite, files)[run]
  return files
}

function divide(suite: Suite, files: string[]): Record<'release' | 'compatibility', string[]> {
  if (suite.kind !== 'e2e') return { release: files, compatibility: [] }
  const listed = globSync(COMPATIBILITY)
  const mixed = testsUsing(files, OMITS_CASES)
  return {
    release: files.filter((file) => mixed.includes(file) || !listed.includes(file)),
    compatibility: files.filter((file) => mixed.includes(file) || listed.includes(file)),
  }
}

/** Returns the environment variables that tell the tests of a suite about the run. */
export function variablesOf(suite: Suite, run: Run): Record<string, string> {
  if (run === 'gate') return {}
  return {
    APOGEE_FULL: '1',
    ...(run === 'release' && suite.kind === 'e2e' ? { APOGEE_RELEASE: '1' } : {}),
    ...(run === 'timing' ? { APOGEE_TIMING: '1' } : {}),
    ...(suite.kind === 'long' ? { APOGEE_LONG: '1' } : {}),
  }
}
