import { Prng } from '@apogee/base'
import { cover } from './cover.ts'
import { type Case, DIMENSIONS, exclude, failsIn, isDelivered, rowsOf } from './dimensions.ts'

/** Cases that share one cluster and one interruption. */
export interface Plan {
  readonly seed: number
  readonly interruption: Case['interruption']
  /** The `maxMessageSize` of the brokers. */
  readonly messageMax: number
  /** Slows the brokers' disks and uplinks from the first subject on. Deliveries may then be late or repeated. */
  readonly overload?: { readonly stallMs: number; readonly bytesPerSecond: number }
  /** The `id` determines the names and the random choices of a case, so that it behaves alike when it runs alone. */
  readonly cases: readonly (Case & { readonly id: number })[]
}

type Strength = 2 | 3

/** Small enough to keep a run cheap, and large enough for a batch whose last entry has full properties. */
const SMALL_MESSAGE_MAX = 40 * 1024
const DEFAULT_MESSAGE_MAX = 4 * 1024 * 1024
/** The cases of each interruption are divided among this many clusters, of about 50 cases each. */
const CLUSTERS = { 2: 1, 3: 6 } as const
const INTERRUPTIONS = Object.keys(DIMENSIONS.interruption)
const RETRY_CASES = 3
const ONLY_RETRIES = [
  exclude('the body is small', ['size'], ({ size }) => size.padded !== 'body'),
  exclude('no handler fails', ['handling'], ({ handling }) => !failsIn(handling[0]!)),
  exclude('a late retry may expire', ['topic'], ({ topic }) => topic.shortTtlAfter !== undefined),
  exclude(
    'a lost gRPC delivery uses up an attempt',
    ['client', 'handling'],
    ({ client, handling }) =>
      client === 'grpc' && handling.some(({ end }) => end === 'dead-letter'),
  ),
]

/** Returns how many consecutive seeds, from 1, run a whole covering array. The following seeds run other arrays. */
export function seedsPerArray(strength: Strength): number {
  return INTERRUPTIONS.length * CLUSTERS[strength] + 1
}

export function drawPlan(seed: number, strength: Strength): Plan {
  const count = seedsPerArray(strength)
  const all = cover(strength, Math.ceil(seed / count))
  const part = (seed + count - 1) % count
  // The last seed of an array repeats one case with the default size limit.
  const isLarge = part === count - 1
  const interruption = INTERRUPTIONS[part % INTERRUPTIONS.length]!
  const cluster = Math.floor(part / INTERRUPTIONS.length)
  const candidates = all.filter((one) => one.interruption === interruption)
  const cases = isLarge
    ? [largeCase(candidates)]
    : candidates.filter((_, index) => index % CLUSTERS[strength] === cluster)
  return {
    seed,
    interruption,
    messageMax: isLarge ? DEFAULT_MESSAGE_MAX : SMALL_MESSAGE_MAX,
    cases: cases.map((one, id) => ({ id, ...one })),
  }
}

/** Returns a plan in which handlers fail messages at the default size limit, on overloaded brokers. */
export function drawRetryPlan(seed: number): Plan {
  const random = new Prng(seed)
  const interruption = INTERRUPTIONS[seed % INTERRUPTIONS.length]!
  const all = cover(1, seed, ONLY_RETRIES)
  const cases = Array.from({ length: RETRY_CASES }, (_, id) => {
    return { id, ...all[random.below(all.length)]!, interruption }
  })
  const overload = { stallMs: random.below(1500), bytesPerSecond: 2 ** (21 + random.below(5)) }
  return { seed, interruption, messageMax: DEFAULT_MESSAGE_MAX, overload, cases }
}

/** Its producer does not compress, which would make the search for the largest body slow. */
function largeCase(cases: readonly Case[]): Case {
  const found = cases.find((one) => {
    const { handling, kind } = rowsOf(one)
    return one.producer === 'grpc' && isDelivered(kind) && handling.length > 1
  })
  return { ...found!, size: 'body-limit' }
}
