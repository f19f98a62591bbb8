// Divides the tests that need only npm among `npm test` and the suites `slow`, `real-time` and `simulator`.
import { globSync, readFileSync } from 'node:fs'

const UNIT_TESTS = [
  'packages/*/src/**/*.test.ts',
  'packages/console/web/**/*.test.ts',
  'scripts/**/*.test.ts',
  'bench/**/*.test.ts',
  'e2e/{harness,sweep}/*.test.ts',
  'sim/**/*.test.ts',
]

/** The gate runs these, but `npm test` does not. `npm test -- --times` shows the cost of each file. */
const SLOW = [
  // Simulators, tools, and tests that enumerate or draw many cases.
  '{sim,scripts,bench}/**/*.test.ts',
  'e2e/sweep/*.test.ts',
  'packages/*/src/**/simulator/*.test.ts',
  'packages/*/src/**/*{histories,crash,fuzz,random,sweep}*.test.ts',
  'packages/store/src/{testing,recovery,replication,convert,check}/*.test.ts',
  // Real processes, sockets and timers.
  'packages/apogee/src/{commands,console,http,process,tls}/**/*.test.ts',
  'packages/apogee/src/embedded/{faults,nodes,ports,raft-group,replication,standby,standby-advice,time,users}.test.ts',
  'packages/env/src/node/*.test.ts',
  // Several simulated servers for minutes or hours.
  'packages/broker/src/persist/restored-tables.test.ts',
  'packages/broker/src/{replication,backup,handover,admin/fence}/**/*.test.ts',
  'packages/admin/src/{commands,diagnosis,operations/search}/**/*.test.ts',
  'packages/proxy/src/{access,clients,lite}/*.test.ts',
  'packages/proxy/src/{receiving/elections,routes/master-calls}.test.ts',
  'packages/proxy/src/relay/failover.test.ts',
  'packages/proxy/src/relay/send-modes.test.ts',
  'packages/proxy/src/relay/store-hosts.test.ts',
  // Single files that need more than about a second of CPU time.
  'packages/access/src/{user-conflicts,table/user-table}.test.ts',
  'packages/admin/src/operations/{history-operations,send-obstacles,table-pages}.test.ts',
  'packages/broker/src/{broker-file-sizes,referenced-files,reserved-room,stalled-disk}.test.ts',
  'packages/broker/src/bounded-work.test.ts',
  'packages/broker/src/delivery/decode-guard.test.ts',
  'packages/broker/src/clients/many-clients.test.ts',
  'packages/broker/src/{limits/limits,metrics/series-limits,name-servers/master-admission}.test.ts',
  'packages/broker/src/{pop/leases,pop/promotion,position/position-guard,position/start-matrix}.test.ts',
  'packages/broker/src/{pull/pull-results,send/bursts,transaction/transaction-limits}.test.ts',
  'packages/client/src/{producer/masters,consumer/replication,consumer/slaves}.test.ts',
  'packages/console/src/{console-app,api/restricted-users}.test.ts',
  'packages/ha/src/master-slave/pressure.test.ts',
  'packages/protocol/src/body/body.test.ts',
  'packages/proxy/src/{transport/grpc-server,transport/gzip-message,receiving/renewals}.test.ts',
  'packages/remoting/src/{connection-checks,connection/peer-memory}.test.ts',
  'packages/store/src/{consume-queue/recovery,dispatch/deleted-records}.test.ts',
  'packages/store/src/{lifecycle/truncate-closed-log,schedule/contention}.test.ts',
]

/** These have only a long form. */
const LONG_ONLY = 'e2e/seeds/*.test.ts'

/** The long tests that use the clock of the machine. The others are simulated, so a busy machine only delays them. */
const REAL_TIME = ['e2e/seeds/leaks.test.ts', 'packages/apogee/src/embedded/replication.test.ts']

export function quickTests(): string[] {
  const slow = new Set(slowTests())
  return unitTests().filter((file) => !slow.has(file))
}

let foundSlow: string[] | undefined

export function slowTests(): string[] {
  foundSlow ??= globSync(SLOW)
  return [...foundSlow]
}

export function longRealTimeTests(): string[] {
  return longTests().filter((file) => REAL_TIME.includes(file))
}

export function longSimulatedTests(): string[] {
  return longTests().filter((file) => !REAL_TIME.includes(file))
}

let found: string[] | undefined

function unitTests(): string[] {
  found ??= globSync(UNIT_TESTS)
  return found
}

function longTests(): string[] {
  return [...globSync(LONG_ONLY), ...unitTests().filter(hasLongForm)]
}

/** Whether a test file passes a `long` value to one of the helpers in packages/base/src/testing/seeds.ts. */
function hasLongForm(file: string): boolean {
  const text = readFileSync(file, 'utf8')
  return text.includes("from '@apogee/base/testing'") && /\bquick: [^}]*\blong: /.test(text)
}
