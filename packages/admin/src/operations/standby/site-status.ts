import { isMalformed } from '@apogee/base'
import {
  decodeBody,
  SITE_STATUS_KEY,
  type SiteStatus,
  SiteStatusBody,
  STANDBY_ID_BASE,
  type StandbyLag,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import type { RuntimeInfo } from '../runtime-values.ts'

/** Null for a broker that did not respond, knows no other site, or reports a status that this version cannot read. */
export function siteOf(runtime: RuntimeInfo): SiteStatus | null {
  const text = runtime?.get(SITE_STATUS_KEY)
  if (text === undefined) return null
  const status = decodeBody(SiteStatusBody, Buffer.from(text))
  return isMalformed(status) ? null : status
}

/** Needs only the registration, so it also recognizes a standby that does not respond. */
export function isStandby({ brokerId }: { readonly brokerId: number }): boolean {
  return brokerId >= STANDBY_ID_BASE
}

/** For example `0.2 s and 31 messages behind`. */
export function lagText(lag: StandbyLag | null): string {
  if (lag === null) return 'behind by an unknown amount'
  const count = `${lag.isEstimate ? 'about ' : ''}${lag.messages ?? 'an unknown number of'}`
  return `${(lag.ms / 1000).toFixed(1)} s and ${count} message${lag.messages === 1 ? '' : 's'} behind`
}

/** Throws ADMIN_REFUSED if these brokers are all standbys, so that an operation does not report their master as down. */
export function requirePrimary(brokers: readonly { readonly brokerId: number }[]): void {
  if (brokers.length === 0 || !brokers.every(isStandby)) return
  const hint = 'use the NameServers of the primary site, which `apogee standby status` shows'
  throw new AdminError(AdminErrorCode.REFUSED, 'this is a standby site, which has no master', {
    hint,
  })
}
