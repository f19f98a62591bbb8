import { Prng } from '@apogee/base'
import { LOG_FOLDER } from './log-records.ts'
import { TOPOLOGIES, type Topology } from './site.ts'

export const DAMAGE_KINDS = ['bit', 'sector', 'truncate', 'delete', 'revert'] as const
export type DamageKind = (typeof DAMAGE_KINDS)[number]

export const STATES = ['running', 'stopped', 'killed', 'power-cut'] as const

/** The file and the position are drawn from `seed` during the run, because they depend on the directory listing. */
export interface Fault {
  /** The index of the member, or `all` for the same record on every broker. */
  readonly member: number | 'all'
  readonly kind: DamageKind
  readonly seed: number
  /** Limits the choice to the files whose paths start with this. */
  readonly prefix?: string
}

export interface Plan {
  readonly seed: number
  readonly topology: Topology
  /** The state of the damaged members at the time of the damage. */
  readonly state: (typeof STATES)[number]
  /** Whether the undamaged members go down too. */
  readonly isOutage: boolean
  /** Whether a scrub precedes the first read. Otherwise the scrub is off until clients have read everything. */
  readonly scrubsFirst: boolean
  /** Whether retention has deleted the first log file. */
  readonly hasExpired: boolean
  /** The delay of the messages that are waiting at the time of the damage. */
  readonly waitMs: number
  readonly faults: readonly Fault[]
  /** Entries in the root of the store that each damaged member also loses. */
  readonly lostEntries?: readonly string[]
}

const MEMBERS: Readonly<Record<Topology, number>> = { single: 1, pair: 2, raft: 3, witness: 3 }

/** Any four consecutive seeds cover the topologies, and any sixteen combine them with the states. */
export function drawPlan(seed: number): Plan {
  const prng = new Prng(seed)
  const topology = TOPOLOGIES[seed % TOPOLOGIES.length]!
  return {
    seed,
    topology,
    state: STATES[Math.floor(seed / TOPOLOGIES.length) % STATES.length]!,
    isOutage: prng.chance(0.4),
    scrubsFirst: prng.chance(0.3),
    hasExpired: prng.chance(0.25),
    waitMs: 1000 * (6 + prng.below(8)),
    faults: drawFaults(prng, MEMBERS[topology]),
  }
}

/** One replica must rebuild its queues from a damaged log. Independent faults rarely combine to this. */
export function drawRebuildPlan(seed: number): Plan {
  const prng = new Prng(seed).fork()
  const pick = <T>(...choices: readonly T[]): T => choices[prng.below(choices.length)]!
  const member = pick(0, 0, 0, 1)
  const lostEntries = pick(
    ['consumequeue'],
    ['apogee.queues'],
    ['consumequeue', 'apogee.queues'],
    ['consumequeue', 'apogee.checkpoint'],
  )
  const kinds: DamageKind[] = ['sector', 'sector', 'truncate']
  // Only the checkpoint tells a deleted first file from retention.
  if (!lostEntries.includes('apogee.checkpoint')) kinds.push('delete')
  const draw = (): Fault => {
    return { member, kind: pick(...kinds), seed: prng.below(1e9), prefix: LOG_FOLDER }
  }
  return {
    ...drawPlan(seed),
    topology: pick('pair', 'pair', 'raft'),
    state: pick('stopped', 'killed', 'power-cut'),
    hasExpired: prng.chance(0.5),
    faults: [draw(), draw()],
    lostEntries,
  }
}

function drawFaults(prng: Prng, members: number): Fault[] {
  const draw = (member: number): Fault => {
    const kind = prng.chance(0.3) ? 'bit' : DAMAGE_KINDS[prng.below(DAMAGE_KINDS.length)]!
    return { member, kind, seed: prng.below(1e9) }
  }
  const first = prng.below(members)
  const share = prng.below(100)
  if (share < 8) return []
  if (share < 14) return [{ member: 'all', kind: 'bit', seed: prng.below(1e9) }]
  if (share < 65 || members === 1) return [draw(first)]
  if (share < 80) return [draw(first), draw(first), draw(first)]
  return Array.from({ length: members }, (_, member) => draw(member))
}
