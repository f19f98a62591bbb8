// The files that scripts/test.ts runs. The patterns of all other suites are in the scripts of package.json.

/** The tests of `npm test`. */
export const QUICK_PATTERNS: readonly string[] = [
  'packages/*/src/**/*.test.ts',
  'packages/console/web/**/*.test.ts',
  'scripts/**/*.test.ts',
  'bench/**/*.test.ts',
  'e2e/harness/*.test.ts',
  'sim/**/*.test.ts',
]

/** The tests that only `npm run test:seeds` runs, because they have no quick form. */
export const LONG_PATTERN = 'e2e/seeds/*.test.ts'
