// Defines when a standby is ready, without I/O. The messages contain no commands, because both sites show them.
import { NotReady, type SiteProblem } from '@apogee/protocol'
import type { SiteDeps } from './site-deps.ts'

/** A planned switch stops writes until the standby has copied the rest of the log. */
const LAG_MS_MAX = 2000
/** A note carries the reasons twice, and its size is limited. */
const MESSAGE_LENGTH_MAX = 600
const REASONS_MAX = 8
/** These defects matter on every member of a Raft group, because any member can be elected. */
const DEFECTS_OF_ANY_MEMBER: readonly string[] = [
  NotReady.INCOMPLETE,
  NotReady.SETTINGS,
  NotReady.READ_ONLY,
]

export interface StandbyFacts {
  /** Why the log or the tables are not being copied. */
  readonly link: SiteProblem | null
  /** Null while it is unknown, or the standby is connecting. */
  readonly lagMs: number | null
  /** Why its topics, offsets, users or settings may be outdated; empty if they are current. */
  readonly outdated: string
  readonly isRepairing: boolean
  readonly lacksUnconsumed: boolean
  readonly settingChanges: readonly string[]
  readonly sendObstacle: ReturnType<SiteDeps['sendObstacle']>
  readonly isRegistered: boolean
}

export interface Colleague {
  readonly address: string
  /** See SiteNote. Apogee 0.9.0 sends none of these. */
  readonly place?: string | undefined
  readonly defects?: readonly SiteProblem[] | undefined
  readonly notReady?: readonly SiteProblem[] | undefined
}

export interface SiteFacts {
  readonly place: string
  readonly defects: readonly SiteProblem[]
  readonly isSeeded: boolean
  /** The places (see SiteNote.place) of the brokers that would replicate from this one after a promotion. */
  readonly replicaPlaces: readonly string[]
  /** The brokers that must store a message before it is acknowledged, including this one. */
  readonly copiesNeeded: number
  /** The other standbys of this site that respond. */
  readonly colleagues: readonly Colleague[]
  /** The addresses of Raft members at either site that a switch would not stop. */
  readonly oldMembers: readonly string[]
}

/** Returns the defects of one standby, regardless of the rest of its site. */
export function defectsOf(facts: StandbyFacts): SiteProblem[] {
  const { link, sendObstacle, settingChanges } = facts
  const defects = link === null ? behindOf(facts) : [link]
  const add = (code: string, message: string): number => defects.push({ code, message })
  if (facts.lacksUnconsumed)
    add(
      NotReady.INCOMPLETE,
      'it has deleted messages that are unconsumed at the primary: wait until they are consumed, or correct its retention, stop it, move its store aside, and start it with standbyOf',
    )
  if (settingChanges.length > 0) add(NotReady.SETTINGS, `it ${settingChanges.join('; it ')}`)
  if (sendObstacle !== null) {
    const code = sendObstacle.kind === 'setting' ? NotReady.READ_ONLY : NotReady.REJECTS_SENDS
    add(code, `it would reject sends, because ${sendObstacle.reason}`)
  }
  if (!facts.isRegistered)
    add(
      NotReady.REJECTS_SENDS,
      'no NameServer of its site lists it, so producers would not find it',
    )
  return bounded(defects)
}

/** Returns why the site could not take over with this standby as its master; empty if it is ready. */
export function notReadyOf(facts: SiteFacts): SiteProblem[] {
  const { colleagues, defects, oldMembers, place, replicaPlaces } = facts
  if (place === 'slave') {
    const others = ofMaster(colleagues).filter((one) =>
      defects.every(({ code }) => code !== one.code),
    )
    return bounded([...defects, ...others])
  }
  const replicas = colleagues.filter((one) => !one.place || replicaPlaces.includes(one.place))
  const reasons = [...defects, ...quorumOf(facts, replicas)]
  if (!facts.isSeeded && defects.length === 0)
    reasons.push(behind("it has not saved the primary's topics and offsets yet"))
  for (const replica of replicas.filter((one) => one.place !== 'slave')) {
    for (const { code, message } of replica.defects ?? [])
      if (DEFECTS_OF_ANY_MEMBER.includes(code) && !reasons.some((one) => one.code === code))
        reasons.push({ code, message: `${replica.address} can become the leader, and ${message}` })
  }
  if (oldMembers.length > 0) {
    const message = `a switch would not stop these Raft members, because they run a version without standby sites: upgrade ${oldMembers.join(', ')}`
    reasons.push({ code: NotReady.OLD_MEMBER, message })
  }
  return bounded(reasons)
}

function behindOf({ isRepairing, lagMs, outdated }: StandbyFacts): SiteProblem[] {
  if (lagMs === null) return [behind('it is connecting to the primary')]
  if (lagMs > LAG_MS_MAX)
    return [behind('the standby is more than 2 s behind: wait until it has caught up')]
  if (outdated !== '') return [behind(outdated)]
  return isRepairing ? [behind('it is repairing a damaged part of its log')] : []
}

/** A standby that is configured as a slave is never promoted. */
function ofMaster(colleagues: readonly Colleague[]): readonly SiteProblem[] {
  const message =
    'it is configured as a slave, and the standby that would be its master is down or runs Apogee 0.9.0'
  const reasons = colleagues.find(({ place }) => place === 'master')?.notReady
  if (reasons === undefined) return [{ code: NotReady.NOT_PROMOTABLE, message }]
  // That standby reports the details itself, and its last note may predate this broker's start.
  return reasons.length === 0 ? [] : [behind('the standby that would be its master is not ready')]
}

function quorumOf(
  { copiesNeeded, defects }: SiteFacts,
  replicas: readonly Colleague[],
): SiteProblem[] {
  const count = (isUsable: (code: string) => boolean): number => {
    const usable = replicas.filter((one) => (one.defects ?? []).every(({ code }) => isUsable(code)))
    // Two brokers with the same member ID count as one voter.
    const places = usable.map(({ address, place }) =>
      !place || place === 'slave' ? address : place,
    )
    return 1 + new Set(places).size
  }
  const working = count((code) => code !== NotReady.REJECTS_SENDS)
  if (working < copiesNeeded) {
    const message = `a send needs ${copiesNeeded} brokers with a log at its site, which has ${working} running with a usable disk: start or repair the others`
    return [{ code: NotReady.NO_QUORUM, message }]
  }
  const current = count((code) => DEFECTS_OF_ANY_MEMBER.includes(code))
  if (current >= copiesNeeded || defects.length > 0) return []
  return [
    behind(`a send needs ${copiesNeeded} brokers at its site, and only ${current} are current`),
  ]
}

function behind(message: string): SiteProblem {
  return { code: NotReady.BEHIND, message }
}

function bounded(reasons: readonly SiteProblem[]): SiteProblem[] {
  return reasons.slice(0, REASONS_MAX).map(({ code, message }) => ({
    code,
    message:
      message.length > MESSAGE_LENGTH_MAX ? `${message.slice(0, MESSAGE_LENGTH_MAX)}…` : message,
  }))
}
