// The published scenarios, with their options for `npm run bench`.

const COMMON = '--rounds 5 --seconds 4'
/** A round includes one retention check and two writes of the offset table. */
const JAVA = '--rounds 3 --seconds 10 --warmup 10 --jvm-warmup 30'
/** Each round starts and warms up the servers. */
const EVERYDAY = `${JAVA} --rounds 2 --warmup 25 --jvm-warmup 25`

const PLAN: Readonly<Record<string, string>> = {
  everyday: EVERYDAY,
  'everyday-raft': EVERYDAY,
  'everyday-grpc': EVERYDAY,
  'peer-latency': JAVA,
  grpc: `${JAVA} --jvm-warmup 40`,
  // Together, the rounds on many queues include one checkpoint.
  queues: `${JAVA} --seconds 12`,
  // It needs root. A longer round would outlast the backup and the catch-up.
  contention: '--rounds 3 --seconds 5',
  production: '--warmup 30',
  'send-async': '--candidates apogee,apache,nats --jvm-warmup 120',
  'send-sync': '--candidates apogee,apache,nats --shapes 1x64 --seconds 2 --jvm-warmup 120',
  // DLedger needs minutes of warm-up, so only `production` includes it. A longer run would need more disk space.
  'raft-writes': '--candidates apogee,nats --shapes 1x64,16x4,1x1024 --warmup 10 --seconds 2',
  security: '',
  // A longer run would need more disk space.
  batches: '--warmup 10 --seconds 2',
  backlog: '--seconds 1.5 --jvm-warmup 20 --rounds 3',
  'dense-backlog': '--rounds 9',
  'slow-disks': '--rounds 3',
  proxy: '--shapes 1x64 --warmup 10 --jvm-warmup 60 --seconds 3',
  // Each round is one client.
  'raft-outage': '--rounds 10',
  // This scenario needs root.
  masters: '--jvm-warmup 24 --warmup 1 --rounds 3',
  start: '',
  memory: '--minutes 0.25',
  // It needs root.
  standby: '--link 300 --rounds 4 --seconds 2.5 --warmup 10',
}

export const PUBLISHED: readonly string[] = Object.keys(PLAN)

/** Returns the command line of a published scenario. A later option overrides an earlier one. */
export function argumentsOf(scenario: string): string[] {
  return `${scenario} ${COMMON} ${PLAN[scenario]}`.trim().split(' ')
}
