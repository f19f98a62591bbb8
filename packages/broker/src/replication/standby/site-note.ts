// The body of EXCHANGE_SITE and of its response, and the rules by which a broker changes its role. Without I/O.
import type { SiteProblem, StandbyLag } from '@apogee/protocol'
import {
  type FollowedSite,
  hasFieldsOf,
  isFollowedSite,
  isSameList,
  type SiteState,
  type Switch,
  withSites,
} from './site-state.ts'

const NOTE_BYTES_MAX = 16 << 10

export interface SiteNote
  extends Switch,
    Pick<SiteState, 'before' | 'dropsRaftState' | 'otherSites' | 'role'> {
  readonly address: string
  /** The NameServers of the sender's site. */
  readonly site: string
  readonly storeId: string
  /** Empty until the store has joined one. */
  readonly replicaSetId: string
  readonly logEnd: number
  readonly fileSize: number
  readonly isRaft: boolean
  readonly isFollowing: boolean
  /** Whether this standby is performing a switch. */
  readonly isSwitching: boolean
  /** The replication port of the primary's master; empty on every other broker. */
  readonly source: string
  /** Why a master has no `source`; otherwise empty. */
  readonly sourceFailure: string
  /** Rises with every election and promotion. */
  readonly stateVersion: number
  /** In a master's response to a standby. */
  readonly lag?: StandbyLag | undefined
  /** In a note to the sender's own site, for members with a new store. */
  readonly followed?: FollowedSite | undefined
  /** FollowedSite.site. Sent only in requests to a broker that the other site's NameServers currently list. */
  readonly expectedSite?: string | undefined
  /** On a standby: its Raft member ID after a promotion, or `master` or `slave`. */
  readonly place?: string | undefined
  readonly lacksStandbyOf?: boolean | undefined
  /** On a standby: the end of the log with which it would be promoted; −1 if it cannot be. */
  readonly promotableEnd?: number | undefined
  /** On a standby: its own defects, and SiteStatus.notReady, which also considers the rest of its site. */
  readonly defects?: readonly SiteProblem[] | undefined
  readonly notReady?: readonly SiteProblem[] | undefined
}

const NO_SWITCH: Switch = { epoch: 0, previousEpoch: 0, forkAt: 0 }

const MODEL: SiteNote = {
  ...NO_SWITCH,
  role: 'primary',
  otherSites: [],
  address: '',
  site: '',
  storeId: '',
  replicaSetId: '',
  logEnd: 0,
  fileSize: 0,
  isRaft: false,
  isFollowing: false,
  isSwitching: false,
  source: '',
  sourceFailure: '',
  stateVersion: 0,
}

export function encodeNote(note: SiteNote): Buffer {
  return Buffer.from(JSON.stringify(note))
}

/** Returns null for a malformed body. */
export function decodeNote(body: Buffer): SiteNote | null {
  if (body.length > NOTE_BYTES_MAX) return null
  try {
    const note: unknown = JSON.parse(body.toString())
    const isValid = hasFieldsOf(MODEL, note) && hasFieldsOf(NO_SWITCH, note.before ?? NO_SWITCH)
    return isValid && hasValidOptions(note) ? note : null
  } catch {
    // The caller reports it.
    return null
  }
}

function hasValidOptions({ defects, expectedSite, followed, notReady, place }: SiteNote): boolean {
  const isList = (list: unknown = []): boolean =>
    Array.isArray(list) && list.every((one) => hasFieldsOf({ code: '', message: '' }, one))
  return (
    [defects, notReady].every(isList) &&
    [expectedSite, place].every((text = '') => typeof text === 'string') &&
    (followed === undefined || isFollowedSite(followed))
  )
}

/**
 * Whether a caller from another site belongs to a different cluster, such as a copy of the primary's volume. Such a caller
 * must not learn of a switch or cause one. In doubt a caller is accepted, because a former primary must be fenced.
 */
export function isStranger(own: SiteState, note: SiteNote): boolean {
  if (own.role === 'primary' && note.role === 'standby') return false
  // The operator's address for a site need not be the one that the site uses itself.
  const knowsSite = own.standbyOf === '' || own.followed !== undefined
  if (own.otherSites.length === 0 || !knowsSite) return false
  return ![...own.otherSites, own.followed?.site ?? ''].some((one) => isSameList(one, note.site))
}

/**
 * Returns how a note changes this broker's state, or null. The higher epoch decides. Nothing from another site ever makes
 * a broker a primary: only a switch does, or a broker of its own site that knows of one.
 */
export function changeFor(
  own: SiteState,
  note: SiteNote,
  isSameSite: boolean,
): Partial<SiteState> | null {
  const saysPrimaryHere = isSameSite === (note.role === 'primary')
  // A new member or a restored backup knows no other site, and has missed nothing.
  const hasMissed = note.previousEpoch > own.epoch && own.otherSites.length > 0
  if (own.role === 'primary' && saysPrimaryHere && hasMissed) {
    // The other site was the primary in between, and this log lacks its messages. The next note reports the latest switch.
    const missed =
      note.before?.epoch === note.previousEpoch
        ? note.before
        : { ...NO_SWITCH, epoch: note.previousEpoch }
    const sites = isSameSite ? note.otherSites : [note.site]
    return demotion(own, missed, withSites(own.otherSites, own.standbyOf, ...sites))
  }
  if (!isSameSite && note.role === 'standby') {
    const isNew = own.role === 'primary' && note.site !== '' && !own.otherSites.includes(note.site)
    if (!isNew) return null
    // A primary that has lost its site.json must still report the latest switch to local brokers that missed it.
    const { before, epoch, forkAt, previousEpoch } = note
    const latest = previousEpoch > own.epoch ? { before, epoch, forkAt, previousEpoch } : {}
    return { ...latest, otherSites: withSites(own.otherSites, note.site) }
  }
  if (note.epoch <= own.epoch) return null
  const { before, epoch, forkAt, previousEpoch } = note
  const role = isSameSite ? note.role : 'standby'
  const sites = isSameSite ? note.otherSites : [note.site]
  // The operator's address for a site is more likely to be reachable than the one that the site uses itself.
  const otherSites = withSites(
    own.otherSites,
    own.standbyOf,
    ...(own.role === 'standby' ? [] : sites),
  )
  const change = { epoch, forkAt, previousEpoch, before, role, otherSites }
  if (role === own.role) return change
  if (role === 'primary') {
    const dropsRaftState = note.dropsRaftState === true
    return { ...change, dropsRaftState, promotion: 'replica', ownFrom: -1 }
  }
  return { ...demotion(own, note, otherSites), before }
}

function demotion(
  own: SiteState,
  { epoch, forkAt, previousEpoch }: Switch,
  otherSites: readonly string[],
): Partial<SiteState> {
  const ownFrom = previousEpoch === own.epoch ? forkAt : 0
  return { epoch, forkAt, previousEpoch, role: 'standby', otherSites, isSeeded: true, ownFrom }
}
