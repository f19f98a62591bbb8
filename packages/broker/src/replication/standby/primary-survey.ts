import { isMalformed } from '@apogee/base'
import {
  DATA_SETTINGS,
  dataSettingChanges,
  encodeHeader,
  GetBrokerRuntimeInfoRequestHeader,
  KVTable,
  parsePropertiesText,
  RequestCode,
  ResponseCode,
  UNCONSUMED_FROM_KEY,
} from '@apogee/protocol'
import { INHERITED_KEYS } from '../../config/broker-config.ts'
import { bodyOf } from '../../peers/queries.ts'
import type { SiteDeps } from './site-deps.ts'
import type { SiteNote } from './site-note.ts'
import type { SitePeers } from './site-peers.ts'
import type { FollowedSite } from './site-state.ts'

const HOUR_MS = 3_600_000
const FORCIBLY = 'cleanFileForciblyEnable'
const KEYS = [...DATA_SETTINGS, ...INHERITED_KEYS, FORCIBLY]
/** The settings are sent in site notes, whose size is limited. */
const VALUE_LENGTH_MAX = 2000

/** Asks the primary for its settings, and for the part of its log that a standby must keep. Apogee 0.9.0 answers too. */
export class PrimarySurvey {
  private readonly deps: SiteDeps
  private readonly peers: SitePeers
  /** No unexpired, unconsumed message is below this offset. Null until the primary has been asked. */
  private neededFrom: number | null = null

  constructor(deps: SiteDeps, peers: SitePeers) {
    this.deps = deps
    this.peers = peers
  }

  get lacksUnconsumed(): boolean {
    return this.neededFrom !== null && this.deps.store.minPhysicalOffset > this.neededFrom
  }

  /** The settings that could lose or misread messages, each with its fix. Available even while the primary is down. */
  get settingChanges(): string[] {
    const { config, siteFile } = this.deps
    const primary = new Map(Object.entries(siteFile.state.followed?.settings ?? {}))
    const own = new Map(KEYS.flatMap((key) => entryOf(config.values, key)))
    const changes = dataSettingChanges(primary, own)
      .filter(({ isHarmless }) => !isHarmless)
      .map(({ hint, text }) => `${text}: ${hint}`)
    if (own.get(FORCIBLY) === 'true' && primary.get(FORCIBLY) === 'false')
      changes.push(`has ${FORCIBLY}=true, which deletes unconsumed messages: set it to false`)
    return changes
  }

  /** Rejects if the primary does not answer, or with a DiskError. */
  async refresh({ address, site }: SiteNote): Promise<void> {
    const { config, siteFile, store } = this.deps
    const [settings, info] = await Promise.all([this.settingsOf(address), this.infoOf(address)])
    const start = Number(info.get('commitLogMinOffset'))
    this.neededFrom = await this.findNeeded(address, start, Number(settings['fileReservedTime']))
    const followed = { site, settings }
    if (JSON.stringify(followed) !== JSON.stringify(siteFile.state.followed))
      await siteFile.change(store.configChecksums, () => ({ followed }))
    config.inherit(settings)
    // The primary may delete later: at another hour, or after a slave has caught up.
    const isShorter = config.values.fileReservedTime < Number(settings['fileReservedTime'])
    store.replication.retainFrom(isShorter ? Number.POSITIVE_INFINITY : start)
  }

  private async findNeeded(address: string, start: number, reservedHours: number): Promise<number> {
    const { env, store } = this.deps
    const ownStart = store.minPhysicalOffset
    if (ownStart <= start) return start
    // A copied file's age counts from the time of the copy, so a former standby can keep expired messages for days.
    const earliestMs = await store.earliestStoreTime()
    if (earliestMs > 0 && earliestMs <= env.clock.wallMs() - reservedHours * HOUR_MS)
      return ownStart
    // This reads every queue of the primary.
    return Number((await this.infoOf(address, true)).get(UNCONSUMED_FROM_KEY) ?? start)
  }

  private async settingsOf(address: string): Promise<FollowedSite['settings']> {
    const { body, code, remark } = await this.peers.ask(address, RequestCode.GET_BROKER_CONFIG, {})
    const all = parsePropertiesText(body)
    if (code !== ResponseCode.SUCCESS || isMalformed(all))
      throw new Error(remark ?? 'its settings are malformed')
    const values = Object.fromEntries(all)
    return Object.fromEntries(KEYS.flatMap((key) => entryOf(values, key)))
  }

  private async infoOf(
    address: string,
    withUnconsumedFrom = false,
  ): Promise<ReadonlyMap<string, string>> {
    const header = encodeHeader(GetBrokerRuntimeInfoRequestHeader, { withUnconsumedFrom })
    const code = RequestCode.GET_BROKER_RUNTIME_INFO
    const response = await this.peers.ask(address, code, Object.fromEntries(header))
    const table = bodyOf(response, KVTable)?.table
    if (!table?.has('commitLogMinOffset'))
      throw new Error(response.remark ?? 'its status is malformed')
    return table
  }
}

function entryOf(values: object, key: string): [string, string][] {
  const value = Reflect.get(values, key) as string | number | boolean | undefined
  return value === undefined ? [] : [[key, String(value).slice(0, VALUE_LENGTH_MAX)]]
}
