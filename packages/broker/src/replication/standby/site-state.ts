// config/site.json: whether this broker's site is the primary. It overrides the role in the settings, so a switch needs
// no edit of them. A broker that has never had contact with another site has no file.
import { ApogeeError, type Logger, silentLogger } from '@apogee/base'
import type { Disk, Env } from '@apogee/env'
import { STANDBY_ID_BASE } from '@apogee/protocol'
import { CONFIG_CHECKSUMS, ConfigChecksums, ConfigFile, readIfPossible } from '@apogee/store'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { nameServers } from '../../config/name-server-addresses.ts'
import { followerId } from '../../config/raft-group.ts'
import { RESTORED_MARK } from '../../position/log-breaks.ts'

const OTHER_SITES_MAX = 4

/** The latest switch. */
export interface Switch {
  /** Its wall time, raised above every earlier epoch; 0 without a switch. */
  readonly epoch: number
  readonly previousEpoch: number
  /** The end of the promoted log. */
  readonly forkAt: number
}

/** The facts that a standby remembers about the site from which it has replicated. They are kept after a promotion. */
export interface FollowedSite {
  /** That site's own list of its NameServers, which can differ from standbyOf. */
  readonly site: string
  /** Its values of the settings that a standby copies or compares. */
  readonly settings: Readonly<Record<string, string>>
}

export interface SiteState extends Switch {
  readonly followed?: FollowedSite | undefined
  /** Whether the members drop their Raft state when they follow this site's latest promotion. Apogee 0.9.0 does not. */
  readonly dropsRaftState?: boolean | undefined
  /** Set from a change of standbyOf until replication begins, because the log may belong to another cluster. */
  readonly formerStandbyOf?: string | undefined
  /** On a primary: the other site has had a copy of the log at least up to this offset. */
  readonly standbyEnd?: number | undefined
  /** The switch before the latest one, for brokers that have missed both. */
  readonly before?: Switch | undefined
  readonly role: 'primary' | 'standby'
  /** The NameServers of each other site. */
  readonly otherSites: readonly string[]
  /** The setting at the last start. */
  readonly standbyOf: string
  /** Set on a former primary until it follows: the log may have unreplicated messages from this offset on. Otherwise −1. */
  readonly ownFrom: number
  /** Whether the store has had the primary's tables since it was last empty. */
  readonly isSeeded: boolean
  readonly reseededAtMs: number
  readonly followsRaft: boolean
  /** dLegerPeers of a broker that was promoted to a Raft group without such settings. */
  readonly group: string
  /** Set until the first start as a primary. The founder's log and tables are those of the whole site. */
  readonly promotion: '' | 'founder' | 'replica'
}

export const NO_SITE: SiteState = {
  role: 'primary',
  epoch: 0,
  previousEpoch: 0,
  forkAt: 0,
  otherSites: [],
  standbyOf: '',
  ownFrom: -1,
  isSeeded: false,
  reseededAtMs: 0,
  followsRaft: false,
  group: '',
  promotion: '',
}

/**
 * Whether `value` has every field of `model`, with the same type. Lists must contain strings. The protocol's codecs would
 * supply defaults, which could name the wrong primary. A new field must be optional, and absent from the model.
 */
export function hasFieldsOf<T extends object>(model: T, value: unknown): value is T {
  if (typeof value !== 'object' || value === null) return false
  return Object.entries(model).every(([key, expected]) => {
    const found: unknown = Reflect.get(value, key)
    if (key === 'role') return found === 'primary' || found === 'standby'
    if (typeof expected === 'number') return Number.isSafeInteger(found)
    if (!Array.isArray(expected)) return typeof found === typeof expected
    return Array.isArray(found) && found.every((entry) => typeof entry === 'string')
  })
}

export function isFollowedSite(value: unknown): value is FollowedSite {
  if (!hasFieldsOf({ site: '', settings: {} }, value) || value.settings === null) return false
  return Object.values(value.settings).every((one) => typeof one === 'string')
}

/** Limits `end` to the log that both sites have. A former primary has its own records from `ownFrom` on. */
export function sharedEndOf({ ownFrom }: Pick<SiteState, 'ownFrom'>, end: number): number {
  return ownFrom < 0 ? end : Math.min(end, ownFrom)
}

/** Whether two lists in the form of namesrvAddr have a NameServer in common. */
export function isSameList(left: string, right: string): boolean {
  return nameServers(left).some((one) => nameServers(right).includes(one))
}

/** Puts `sites` first. */
export function withSites(known: readonly string[], ...sites: readonly string[]): string[] {
  return [...new Set([...sites, ...known])].filter((site) => site !== '').slice(0, OTHER_SITES_MAX)
}

function decodeSiteState(text: string): SiteState {
  const state: unknown = JSON.parse(text)
  if (hasFieldsOf(NO_SITE, state) && (!state.followed || isFollowedSite(state.followed)))
    return state
  throw new ApogeeError('CONFIG_BAD_VALUE', 'a field is missing or has the wrong type')
}

type FileDeps = Pick<Env, 'clock' | 'disk'> & { log: Logger }

export class SiteFile {
  /** Changes only once the change is durable, because other brokers act on it. */
  state: SiteState
  /** The role of this run. Another one needs a restart in place. */
  readonly isStandby: boolean
  /** The role that the settings give this broker while its site is the primary. */
  readonly configured: 'master' | 'slave' | 'member'
  readonly isSyncMaster: boolean
  private readonly path: string
  private readonly deps: FileDeps
  private file: ConfigFile | null = null
  private saving: Promise<unknown> = Promise.resolve()

  /** Applies the role to `config`. A rehearsal copy belongs to no site. Throws CONFIG_FILE_DAMAGED or a DiskError. */
  constructor(config: BrokerConfig, deps: FileDeps, isRehearsal: boolean) {
    const { brokerRole, enableDLegerCommitLog, standbyOf, storePathRootDir: root } = config.values
    this.path = `${root}/config/site.json`
    this.deps = deps
    this.configured = brokerRole === 'SLAVE' ? 'slave' : 'master'
    if (enableDLegerCommitLog) this.configured = 'member'
    this.isSyncMaster = brokerRole === 'SYNC_MASTER'
    this.state = isRehearsal
      ? NO_SITE
      : withSetting(this.read(root), standbyOf, () => isRestored(deps.disk, root))
    this.isStandby = this.state.role === 'standby'
    applyRole(config, this.state)
    config.inherit(this.state.followed?.settings ?? {})
  }

  /** Applies one change after the other. Rejects with a DiskError, and leaves the state as it is. */
  change(
    checksums: ConfigChecksums,
    edit: (state: SiteState) => Partial<SiteState>,
  ): Promise<void> {
    const saved = this.saving.then(async () => {
      if (this.file === null) {
        this.file = this.open(checksums)
        this.file.load(decodeSiteState)
      }
      const next = { ...this.state, ...edit(this.state) }
      const text = JSON.stringify(next, null, '\t')
      const error = await new Promise<Error | null>((done) => this.file!.save(text, done))
      if (error !== null) throw error
      this.state = next
    })
    // The caller gets the error.
    this.saving = saved.catch(() => null)
    return saved
  }

  async settled(): Promise<void> {
    await this.saving
  }

  private read(root: string): SiteState {
    const { disk } = this.deps
    if (!disk.exists(this.path) && !disk.exists(`${this.path}.bak`)) return NO_SITE
    const checksums = new ConfigChecksums(`${root}/${CONFIG_CHECKSUMS}`, {
      disk,
      log: silentLogger,
    })
    return this.open(checksums).load(decodeSiteState) ?? NO_SITE
  }

  private open(checksums: ConfigChecksums): ConfigFile {
    const onError = (err: Error): void =>
      this.deps.log.error(
        { event: 'table_file_failed', table: 'site', err },
        'A table file in config/ could not be written, or was corrupt and its .bak copy was loaded',
      )
    // An earlier version could name the wrong primary.
    return new ConfigFile(this.path, { ...this.deps, checksums, onError, isMirrored: true })
  }
}

/** Adding standbyOf makes a standby. Changing it only changes the address, and removing it promotes nothing. */
function withSetting(state: SiteState, standbyOf: string, hasTables: () => boolean): SiteState {
  if (standbyOf === '' || standbyOf === state.standbyOf) return state
  const others = state.otherSites.filter((site) => site !== state.standbyOf)
  const next = { ...state, standbyOf, otherSites: withSites(others, standbyOf) }
  if (state.standbyOf !== '' && !isSameList(state.standbyOf, standbyOf))
    return { ...next, followed: undefined, formerStandbyOf: state.standbyOf }
  if (state.standbyOf !== '' || state.role === 'standby') return next
  const wasPrimary = state !== NO_SITE
  return {
    ...next,
    role: 'standby',
    ownFrom: wasPrimary ? 0 : -1,
    isSeeded: wasPrimary || hasTables(),
  }
}

/**
 * Whether the store was just restored from a backup, which has the primary's tables but not its role. If both sites have
 * standbyOf set, the restored store starts as a standby too, so it must be possible to promote it.
 */
function isRestored(disk: Disk, root: string): boolean {
  const text = readIfPossible(disk, `${root}/config/logBreaks.json`, { readOnly: true })
  return text?.includes(RESTORED_MARK) === true
}

function applyRole(config: BrokerConfig, { group, role }: SiteState): void {
  const { values } = config
  if (role === 'standby') {
    config.override({
      enableDLegerCommitLog: false,
      brokerRole: 'SLAVE',
      brokerId: STANDBY_ID_BASE + values.brokerId,
      haMasterAddress: '',
      haPeerProtocol: 'apogee',
      syncFromLastFile: false,
      dLegerClientAddress: '',
      dLegerExternalClientAddress: '',
    })
  } else if (group !== '' && !config.isSet('enableDLegerCommitLog')) {
    config.override({
      enableDLegerCommitLog: true,
      dLegerSelfId: 'n0',
      dLegerPeers: values.dLegerPeers || group,
      brokerRole: 'SLAVE',
      brokerId: followerId('n0'),
      flushDiskType: 'SYNC_FLUSH',
    })
  }
}
