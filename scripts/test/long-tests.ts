// The release run has 30 minutes on two cores, which is less than half of what the tests of this checkout need. The tests
// listed here therefore run in the compatibility run instead. Prefer fewer rounds in the release run to a new entry.

/** The gate runs these suites, or their first cases, on every push. */
export const LONG_SUITES: readonly string[] = [
  'slow',
  'simulator',
  'real-time',
  'aging',
  'package',
  'upgrade',
]

export const LONG_FILES: readonly string[] = [
  // They start no server, so every run has the same result.
  'e2e/{kubernetes,site}/*.test.ts',
  'e2e/monitoring/rules.test.ts',
  // Emulators, and a second `npm test`.
  'e2e/archives/*.test.ts',
  // Sweeps and soak tests.
  'e2e/cli/backup-{bucket-damage,manual,remote}.test.ts',
  'e2e/client/{mixed-groups,pop-restarts}.test.ts',
  'e2e/cluster/{dedup,procedures,random}.test.ts',
  'e2e/cluster/network/standby.test.ts',
  'e2e/endurance/*.test.ts',
  'e2e/frameworks/{java-integrations,java-pages,project-pages,quick-start}.test.ts',
  'e2e/hostile/hostile.test.ts',
  'e2e/integrity/{operator,sweep}.test.ts',
  'e2e/junit/junit.test.ts',
  'e2e/recipes/pages.test.ts',
  // Further scenarios of a feature that the release run tests in another file.
  'e2e/bridges/bridges.test.ts',
  'e2e/browser/{attributes,bodies,damage,incident,load,servers,single}.test.ts',
  'e2e/cli/cluster-{add-master,cores}.test.ts',
  'e2e/cluster/{address-server,proxy-outages,raft-clients}.test.ts',
  'e2e/interop/benchmark.test.ts',
  'e2e/matrix/{outages,rehearsal}.test.ts',
]
