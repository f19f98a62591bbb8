// The published scenarios, with their options for `npm run bench`. Together they must fit into half an hour on two cores.

const COMMON = '--rounds 5 --seconds 1.5 --warmup 0.5'

const PLAN: Readonly<Record<string, string>> = {
  production: '--seconds 2 --warmup 1',
  'send-async': '--candidates apogee,apache,nats',
  'send-sync': '--candidates apogee,apache,nats --shapes 1x64 --rounds 3',
  // DLedger needs minutes of warm-up, so only `production` includes it.
  'raft-writes': '--candidates apogee,nats --shapes 1x64,16x4,1x1024',
  security: '',
  // Kafka's throughput stops rising after about 15 s of load.
  batches: '--jvm-warmup 24 --rounds 3',
  backlog: '--jvm-warmup 20 --rounds 3',
  'raft-outage': '--rounds 3',
  start: '',
  memory: '--minutes 0.25',
  witness: '--shapes 1x64',
  dedup: '',
  convert: '--sizes 1 --rounds 3',
}

export const PUBLISHED: readonly string[] = Object.keys(PLAN)

/** Returns the command line of a published scenario. A later option overrides an earlier one. */
export function argumentsOf(scenario: string): string[] {
  return `${scenario} ${COMMON} ${PLAN[scenario]}`.trim().split(' ')
}
