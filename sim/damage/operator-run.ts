// The simulator `damage:operator`: draws an operator's sequence, and runs it on a simulated cluster.
import { Prng } from '@apogee/base'
import { Breach } from '@apogee/base/testing/breach'
import { sleep } from '@apogee/env'
import { breachOf, countKinds, type Outcome } from '../outcome.ts'
import {
  ACTION_KINDS,
  type Action,
  NEWEST_LOG_FILE,
  OLDEST_LOG_FILE,
  Operator,
} from './operator-actions.ts'
import { OperatorSequence, type Sequence } from './operator-sequence.ts'
import { FINDINGS_SHOWN, simulatedSite } from './run.ts'
import { ROOT } from './simulated-member.ts'
import type { Topology } from './site.ts'

/** The scrub has made a pass, and repairs have ended, within this time. */
const SCRUBBED_MS = 12_000
const TOPOLOGIES = ['single', 'single', 'pair', 'single', 'raft'] as const
/** A crash followed by a late mount is common in practice, but rare among random subsets. */
const LATE_MOUNT_EVERY = 10
const LOG_ENTRIES = ['commitlog', 'commitlog', 'commitlog', OLDEST_LOG_FILE, NEWEST_LOG_FILE]
const FOLDERS = ['consumequeue', 'index', 'config']
const OTHERS = [
  'checkpoint',
  'abort',
  'lock',
  'timerlog',
  'audit',
  'raft',
  ...['checkpoint', 'checked', 'queues', 'index', 'tables', 'raft'].map((name) => `apogee.${name}`),
]

interface Plan extends Sequence {
  readonly seed: number
  readonly topology: Topology
  /** The index of the member whose store the operator works on. */
  readonly victim: number
}

export function drawPlan(seed: number): Plan {
  const prng = new Prng(seed)
  const pick = <T>(all: readonly T[]): T => all[prng.below(all.length)]!
  const topology = TOPOLOGIES[seed % TOPOLOGIES.length]!
  const [folderShare, otherShare] = [pick([0.2, 0.5, 0.9]), pick([0, 0.2, 0.5])]
  const entries = [
    ...(prng.chance(0.7) ? [pick(LOG_ENTRIES)] : []),
    ...FOLDERS.filter(() => prng.chance(folderShare)),
    ...OTHERS.filter(() => prng.chance(otherShare)),
  ]
  // An operator mostly does the same to all entries.
  const usual = pick([...ACTION_KINDS, 'hide', 'restore'] as const)
  const actionOn = (entry: string): Action => ({
    kind: prng.chance(0.85) ? usual : pick(ACTION_KINDS),
    entry,
  })
  const plan: Plan = {
    seed,
    topology,
    victim: topology === 'single' ? 0 : prng.below(2),
    kills: [prng.chance(0.3), prng.chance(0.3)],
    sends: prng.chance(0.5),
    waitMs: 20_000,
    actions: entries.map(actionOn),
  }
  if (seed % LATE_MOUNT_EVERY !== 0) return plan
  const actions = [{ kind: 'hide', entry: pick(LOG_ENTRIES) }] as const
  return { ...plan, actions, kills: [true, plan.kills[1]] }
}

export async function runPlan(plan: Plan, onLine?: (line: string) => void): Promise<Outcome> {
  const { cluster, site } = simulatedSite({ ...plan, scrubsFirst: true })
  const victim = site.members[plan.victim]!
  const operator = new Operator(() => victim.process.host.disk, ROOT)
  const sequence = new OperatorSequence(
    { ...site, operator, victim, kill: () => victim.end('kill') },
    plan,
  )
  const perform = async (): Promise<void> => {
    cluster.start()
    const findings = await sequence.run()
    await sleep(site.env.clock, SCRUBBED_MS)
    const problems = findings.map(({ kind, member, text }) => `${kind}: ${member}: ${text}`)
    const open = (await victim.report())?.open ?? []
    const lost = open.filter(({ kind }) => kind !== 'table')
    if (lost.length > 0 && !sequence.replacesLogEnd) problems.push(`alarm: ${JSON.stringify(lost)}`)
    if (problems.length > 0) throw new Breach(problems.slice(0, FINDINGS_SHOWN).join('\n  '))
  }
  cluster.trace.onLine = onLine ?? null
  const breach = await breachOf(cluster, perform())
  const counts = countKinds(plan.actions.map(({ kind }) => kind))
  return { breach, hash: cluster.trace.digest(), counts }
}
