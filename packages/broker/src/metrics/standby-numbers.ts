import type { SiteStatus } from '@apogee/protocol'

/** Returns the gauges of a cluster with two sites, by name. At the primary site, only the master knows the lag. */
export function standbyNumbers(site: SiteStatus | null): Map<string, number> {
  const numbers = new Map<string, number>()
  if (site === null) return numbers
  const { lag, role, source, standbys } = site
  numbers.set('apogee_broker_is_standby', Number(role === 'standby'))
  if (role === 'primary' && !site.isMaster) return numbers
  numbers.set(
    'apogee_standby_connected',
    Number(source !== null || standbys.some(({ isConnected }) => isConnected)),
  )
  if (site.notReady !== undefined)
    numbers.set('apogee_standby_ready', Number(site.notReady.length === 0))
  if (lag !== null) numbers.set('apogee_standby_lag_seconds', lag.ms / 1000)
  if (lag !== null && lag.messages !== null)
    numbers.set('apogee_standby_lag_messages', lag.messages)
  return numbers
}
