import { Prng } from '@apogee/base'

/** `found` acts as `kill` on a broker name that is already a Raft group. */
const STEP_KINDS = ['stop', 'kill', 'add-queues', 'add-master', 'restore', 'found'] as const
const PROXY_STEP_KINDS = ['kill-proxy', 'stop-proxy', 'hang-proxy'] as const
/** Only timed plans have `kill-follower`, and only plans with a proxy have `hang`. */
type StepKind =
  | (typeof STEP_KINDS)[number]
  | (typeof PROXY_STEP_KINDS)[number]
  | 'kill-follower'
  | 'hang'

export interface Step {
  /** Index in the complete plan. */
  readonly place: number
  readonly kind: StepKind
  /** Duration of the outage. */
  readonly downMs: number
  /** The state of the consumers' processes during the step. */
  readonly consumers: 'running' | 'paused' | 'stopped'
  /** Seeds the step's other choices, so that they are the same in a shrunk plan. */
  readonly seed: number
}

export interface FailoverPlan {
  readonly seed: number
  readonly shape: 'single' | 'two-masters' | 'sync-pair' | 'async-pair' | 'raft' | 'witness'
  /** Whether Raft groups have `dLegerClientAddress` and a load balancer. */
  readonly hasStableAddress: boolean
  /** The mode of the consumer that uses Apogee's client. */
  readonly mode: 'pull' | 'pop'
  readonly steps: readonly Step[]
  /** Whether the clients send continuously during each step, and must not pause for long: see gaps.ts. */
  readonly isTimed?: boolean
  /** Set when clients know only the address of two proxies: an IP address or a host name. */
  readonly proxy?: 'ip' | 'name'
}

export function hitsProxy({ kind }: Step): boolean {
  return PROXY_STEP_KINDS.some((one) => one === kind)
}

export function pick<const T>(prng: Prng, choices: readonly T[]): T {
  return choices[prng.below(choices.length)]!
}

export function drawPlan(seed: number): FailoverPlan {
  const prng = new Prng(seed)
  const shape = pick(prng, ['single', 'two-masters', 'sync-pair', 'async-pair', 'raft', 'raft'])
  const steps = drawSteps(prng, [...STEP_KINDS, 'stop', 'kill'])
  const mode = pick(prng, ['pull', 'pop'])
  return { seed, shape, hasStableAddress: prng.chance(0.5), mode, steps }
}

export function drawProxyPlan(seed: number): FailoverPlan {
  const prng = new Prng(seed)
  const pairs = ['sync-pair', 'async-pair'] as const
  const shape = pick(prng, [
    'single',
    'two-masters',
    'two-masters',
    ...pairs,
    'raft',
    'raft',
    'raft',
  ])
  const steps = drawSteps(prng, [...STEP_KINDS, ...PROXY_STEP_KINDS, 'kill', 'hang', 'hang'])
  const mode = pick(prng, ['pull', 'pop'])
  return { seed, shape, hasStableAddress: false, mode, steps, proxy: pick(prng, ['ip', 'name']) }
}

function drawSteps(prng: Prng, kinds: readonly StepKind[]): Step[] {
  return Array.from(
    { length: 1 + prng.below(3) },
    (_, place): Step => ({
      place,
      kind: pick(prng, kinds),
      downMs: prng.below(pick(prng, [3000, 15_000, 45_000])),
      consumers: pick(prng, ['running', 'running', 'paused', 'stopped']),
      seed: prng.below(1e9),
    }),
  )
}

/** The outages for which the manual promises a time. */
const TIMED_OUTAGES = [
  { kind: 'kill', shape: 'raft', hasStableAddress: true },
  { kind: 'stop', shape: 'raft', hasStableAddress: true },
  { kind: 'stop', shape: 'raft', hasStableAddress: false },
  { kind: 'kill', shape: 'witness', hasStableAddress: true },
  { kind: 'kill-follower', shape: 'witness', hasStableAddress: true },
  { kind: 'series', shape: 'witness', hasStableAddress: true },
] as const
/** Longer than every limit, so that the broker's return cannot end a gap in time. */
const TIMED_DOWN_MS = 6000

/** A series alternates stops and kills. With a witness, each new leader is the member that has just restarted. */
const SERIES_STEPS = 10

/** Any run of this many consecutive seeds has each timed outage with each consumer mode. */
export const TIMED_PLANS: number = 2 * TIMED_OUTAGES.length

export function drawTimedPlan(seed: number): FailoverPlan {
  const { kind, ...cluster } = TIMED_OUTAGES[Math.floor(seed / 2) % TIMED_OUTAGES.length]!
  const kinds: StepKind[] =
    kind === 'series'
      ? Array.from({ length: SERIES_STEPS }, (_, place) => (place % 2 === 0 ? 'stop' : 'kill'))
      : [kind]
  const steps = kinds.map((one, place): Step => {
    return { place, kind: one, downMs: TIMED_DOWN_MS, consumers: 'running', seed: seed + place }
  })
  const mode = seed % 2 === 0 ? 'pull' : 'pop'
  return { seed, ...cluster, mode, steps, isTimed: true }
}

const TIMED_PROXY_OUTAGES = [
  { kind: 'kill', shape: 'raft' },
  { kind: 'hang', shape: 'raft' },
  { kind: 'stop', shape: 'raft' },
  { kind: 'kill', shape: 'witness' },
  { kind: 'kill', shape: 'two-masters' },
  { kind: 'hang', shape: 'two-masters' },
  { kind: 'kill-proxy', shape: 'single' },
  { kind: 'stop-proxy', shape: 'single' },
] as const

/** This many consecutive seeds have each outage. Twice as many have each with each consumer mode. */
export const TIMED_PROXY_PLANS: number = TIMED_PROXY_OUTAGES.length

export function drawTimedProxyPlan(seed: number): FailoverPlan {
  const { kind, shape } = TIMED_PROXY_OUTAGES[seed % TIMED_PROXY_PLANS]!
  const round = Math.floor(seed / TIMED_PROXY_PLANS)
  const steps = [{ place: 0, kind, downMs: TIMED_DOWN_MS, consumers: 'running', seed } as const]
  const mode = (seed + round) % 2 === 0 ? 'pull' : 'pop'
  const proxy = round % 4 < 2 ? 'name' : 'ip'
  return { seed, shape, hasStableAddress: false, mode, steps, isTimed: true, proxy }
}
