// The published scenarios, with their options for `npm run bench`. Together they take about 40 minutes on two cores.

const COMMON = '--rounds 5 --seconds 2 --warmup 5 --jvm-warmup 120'

const PLAN: Readonly<Record<string, string>> = {
  production: '--turn 0.5 --warmup 15 --jvm-warmup 300',
  'send-async': '--candidates apogee,apache,nats',
  'send-sync': '--candidates apogee,apache,nats --shapes 1x64 --rounds 3',
  // DLedger needs minutes of warm-up, so only `production` includes it.
  'raft-writes': '--candidates apogee,nats --shapes 1x64,16x4,1x1024 --turn 0.5 --warmup 8',
  security: '',
  // A longer warm-up would need more disk space.
  batches: '--jvm-warmup 40 --rounds 3 --turn 0.5',
  backlog: '--seconds 1.5 --jvm-warmup 20 --rounds 3',
  'raft-outage': '--rounds 3',
  start: '',
  memory: '--minutes 0.25',
  witness: '--shapes 1x64 --warmup 8',
  dedup: '',
  convert: '--sizes 1 --rounds 3',
}

export const PUBLISHED: readonly string[] = Object.keys(PLAN)

/** Returns the command line of a published scenario. A later option overrides an earlier one. */
export function argumentsOf(scenario: string): string[] {
  return `${scenario} ${COMMON} ${PLAN[scenario]}`.trim().split(' ')
}
