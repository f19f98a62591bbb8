// Reports a saturated main thread, disk or replication link, and the source of the load.
import type { DiskLoadSummary, LinkLoadSummary, ReadRate } from '@apogee/protocol'
import { loadOf } from '../../operations/load-status.ts'
import { bytesText, type Check, info, skipped, warning } from './check.ts'
import type { RuntimeInfo } from './runtime-checks.ts'

/** Also the threshold of the alert ApogeeMainThreadBusy. */
const BUSY_UTILIZATION = 0.9
const PURPOSES: ReadonlyMap<string, string> = new Map([
  ['consume', 'consumers'],
  ['query', 'queries'],
  ['internal', 'internal work'],
  ['replica', 'replicas'],
  ['backup', 'backups'],
  ['scrub', 'the scrub'],
  ['repair', 'repairs'],
])

/** Returns nothing for a disk or link that has capacity left. */
export function checkLoad(target: string, runtime: RuntimeInfo): Check[] {
  const load = loadOf(runtime)
  if (load === null) return []
  if (load === 'malformed')
    return [skipped('disk-load', target, 'returned a malformed load summary')]
  const links = load.links.filter(({ isSaturated }) => isSaturated)
  return [
    ...checkMainThread(target, load.mainThreadUtilization ?? 0),
    ...checkHungReads(target, load.disk),
    ...checkDiskLoad(target, load.disk),
    ...links.map((link) => checkLink(target, link)),
  ]
}

function checkMainThread(target: string, utilization: number): Check[] {
  if (utilization <= BUSY_UTILIZATION) return []
  const text = `main thread was busy for ${Math.round(utilization * 100)} % of the last minute, and a broker uses only one core`
  const hint =
    'if its container or machine is short of CPU, give it more; otherwise add a group (another broker name) and create the busiest topics on it, which `apogee topic traffic` shows'
  return [warning('cpu-load', target, text, hint)]
}

function checkHungReads(target: string, { hungReads = [] }: DiskLoadSummary): Check[] {
  if (hungReads.length === 0) return []
  const places = hungReads.map(
    ({ length, path, position }) => `${length} bytes at position ${position} of ${path}`,
  )
  const text = `has disk reads that do not return, so their readers wait: ${places.join('; ')}`
  const hint =
    "check the kernel log and the disk's health; if this continues, fail over to another copy and replace the disk"
  return [warning('disk-load', target, text, hint)]
}

function checkDiskLoad(target: string, disk: DiskLoadSummary): Check[] {
  const { isSaturated, slowsSends, syncMs, usualSyncMs } = disk
  if (!slowsSends) {
    const text = `disk is saturated by reads, which do not slow sends${readsText(disk)}`
    const hint =
      'backlogs are read at the speed of the disk; more IOPS or bandwidth would shorten them'
    return isSaturated ? [info('disk-load', target, text, hint)] : []
  }
  const isFromReads = isSaturated && usualSyncMs > 0 && syncMs > 2 * usualSyncMs
  const usual = isFromReads ? ` instead of ${msText(usualSyncMs)}` : ''
  const text = `disk is ${isSaturated ? 'saturated' : 'slow'} and delays sends: a sync takes ${msText(syncMs)}${usual}${readsText(disk)}`
  const hint = isFromReads
    ? 'give the volume more IOPS or bandwidth, or pause or limit the readers named here'
    : "check the volume's IOPS and bandwidth limits and other programs that use it; use a faster volume, or spread the sends over more brokers"
  return [warning('disk-load', target, text, hint)]
}

function readsText({ groups, limitBytesPerSecond, purposes, waitMs }: DiskLoadSummary): string {
  const parts: string[] = []
  const rates = purposes.map(
    ({ bytesPerSecond, name }) => `${rateText(bytesPerSecond)} for ${PURPOSES.get(name) ?? name}`,
  )
  if (rates.length > 0) parts.push(`it reads ${rates.join(', ')}`)
  if (groups.length > 0) parts.push(`groups that read most: ${groups.map(groupText).join(', ')}`)
  if (limitBytesPerSecond !== undefined)
    parts.push(`background reads are limited to ${rateText(limitBytesPerSecond)}`)
  if (waitMs >= 1) parts.push(`a background read waits ${msText(waitMs)}`)
  return parts.map((part) => `; ${part}`).join('')
}

function groupText({ bytesPerSecond, name }: ReadRate): string {
  return `${name} (${rateText(bytesPerSecond)})`
}

function checkLink(target: string, link: LinkLoadSummary): Check {
  const { backlogBytes, bytesPerSecond, delayMs, replica, roundTripMs, slowsSends } = link
  const effect = slowsSends ? 'which delays sends' : 'but sends do not wait for that replica'
  const text = `has a saturated link to ${replica}, ${effect}: ${rateText(bytesPerSecond)}, ${msText(delayMs)} of queueing on a round trip of ${msText(roundTripMs)}, ${bytesText(backlogBytes)} behind`
  if (!slowsSends) {
    const hint = 'this is expected while a replica catches up; if its lag grows, add bandwidth'
    return info('link-load', target, text, hint)
  }
  const hint =
    'add bandwidth between the two, or reduce the traffic: `apogee topic traffic` shows the busiest topics'
  return warning('link-load', target, text, hint)
}

function rateText(bytesPerSecond: number): string {
  return `${bytesText(bytesPerSecond)}/s`
}

function msText(ms: number): string {
  return `${ms < 10 ? ms : Math.round(ms)} ms`
}
