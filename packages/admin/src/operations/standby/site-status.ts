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

/** This text is in the message of every error to which `withPrimarySite` adds the primary's NameServers. */
export const STANDBY_SITE = 'this is a standby site'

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

/** For example `0.2 s and 31 messages behind`, or `up to 14.0 s behind` without contact. */
export function lagText(lag: StandbyLag | null): string {
  if (lag === null) return 'behind by an unknown amount'
  const time = `${(lag.ms / 1000).toFixed(1)} s`
  if (lag.messages === null) return `up to ${time} behind`
  return `${time} and ${lag.isEstimate ? 'about ' : ''}${lag.messages} message${lag.messages === 1 ? '' : 's'} behind`
}

/** Returns what the operator must do for the brokers of a standby site whose role is only in their stores. */
export function standbyOfAdvice(primaryNameServers: string): string {
  return `add standbyOf=${primaryNameServers} to the settings of each broker at the standby site, and restart it. Otherwise, a broker that loses its volume starts as a second primary`
}

/** Throws ADMIN_REFUSED if these brokers are all standbys, so that an operation does not report their master as down. */
export function requirePrimary(brokers: readonly { readonly brokerId: number }[]): void {
  if (brokers.length === 0 || !brokers.every(isStandby)) return
  const hint = 'use the NameServers of the primary site, which `apogee standby status` shows'
  throw new AdminError(AdminErrorCode.REFUSED, `${STANDBY_SITE}, which has no master`, {
    hint,
  })
}
