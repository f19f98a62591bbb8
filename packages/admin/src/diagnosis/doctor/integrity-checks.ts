// Checks the scrub of a broker, and the damage that the broker has found in its files.
import type { DamagedPlace, DamageSummary, LostRange, UnrepairedDamage } from '@apogee/protocol'
import { damageOf, scrubOf } from '../../operations/integrity-status.ts'
import { runtimeNumber } from '../../operations/runtime-values.ts'
import type { BrokerTarget } from '../../operations/where.ts'
import { brokerTarget, type Check, ok, problem, skipped, warning } from './check.ts'
import type { RuntimeInfo } from './runtime-checks.ts'

const KINDS: ReadonlyMap<string, string> = new Map([
  ['record', 'commit log'],
  ['log_file', 'commit log file'],
  ['queue', 'consume queue'],
  ['index', 'key index'],
  ['table', 'table'],
  ['raft_state', 'Raft state'],
])
const RECIPE = 'see "Messages are damaged" in docs/operating/recovery.md'
const LOST_HINT =
  'start any replica that is down; if none has a copy, restore a backup or resend the data, and check the disk'
const UNREPAIRED_HINT =
  'the broker keeps trying: start any replica that is down, and check the disk'
const FILES_HINT =
  'if log files were moved or are not mounted, stop the broker and put them back, on one replica at a time'
const TABLE_HINT =
  'unless a replica repairs it, check its content, repeat any missing changes, and restart the broker; if nobody edited the file, check the disk'

/** Apache brokers and earlier versions have no scrub, and get no check. */
export function checkScrub(broker: BrokerTarget, runtime: RuntimeInfo): Check[] {
  const scrub = scrubOf(runtime)
  if (scrub === null) return []
  const { isOverdue, lastPassAtMs, progress, state } = scrub
  const target = brokerTarget(broker)
  const setRate = (rate: string): string =>
    `\`apogee broker set-config scrubBytesPerSecond ${rate} -b ${broker.address}\``
  if (state === 'off') {
    const hint = `damage is found only when the data is read, possibly after the other copies have failed: run ${setRate('10485760')}`
    return [warning('scrub', target, 'the scrub is turned off', hint)]
  }
  const last =
    lastPassAtMs === null
      ? 'no pass has completed yet'
      : `the last pass completed at ${new Date(lastPassAtMs).toISOString().replace(/\.\d+/, '')}`
  const activity = state === 'running' ? `is at ${Math.floor(progress * 100)} %` : 'is idle'
  if (!isOverdue) return [ok('scrub', target, `the scrub ${activity}; ${last}`)]
  const hint = `search the broker's log for scrub_failed, or raise the rate with ${setRate('BYTES')}`
  return [warning('scrub', target, `the scrub is overdue and ${activity}; ${last}`, hint)]
}

/** Lost data is a problem. Damage that awaits a repair, or was repaired since the broker's start, is a warning. */
export function checkDamage(target: string, runtime: RuntimeInfo): Check[] {
  const summary = damageOf(runtime)
  if (summary === null) return checkRecordCount(target, runtime)
  if (summary === 'malformed')
    return [skipped('damage', target, 'returned a malformed damage report')]
  return [
    ...summary.unrepaired.map((damage) => unrepairedCheck(target, damage)),
    ...checkOmitted(target, summary),
    ...checkMoreMessages(target, summary),
    ...checkRepaired(target, summary),
  ]
}

export function checkRejectedTables(target: string, files: string | undefined): Check[] {
  if (files === undefined) return []
  const text = `has replaced tables that may have been edited or restored, and kept them as ${files}`
  const hint = 'repeat any missing changes with the admin commands, and delete these files'
  return [warning('damage', target, text, hint)]
}

/** Earlier versions report only a number. */
function checkRecordCount(target: string, runtime: RuntimeInfo): Check[] {
  const count = runtimeNumber(runtime, 'unrepairedRecords') ?? 0
  if (count <= 0) return []
  const text = `has found ${counted(count, 'damaged record')} that no replica has repaired`
  const hint =
    'consumers skip these messages: start any replica that is down, check the disk, and search the log for record_damaged'
  return [warning('damage', target, text, hint)]
}

function unrepairedCheck(target: string, damage: UnrepairedDamage): Check {
  const place = placeText(damage)
  const isTable = damage.kind === 'table'
  if (damage.isLost) {
    const text = `has no intact copy of ${place}${lossText(damage)}`
    return { ...problem('damage', target, text, isTable ? TABLE_HINT : lostHint(damage)), damage }
  }
  // A broker without a replica cannot tell a damaged table from an edited one.
  const check = isTable
    ? warning('damage', target, `has found a checksum mismatch in ${place}`, TABLE_HINT)
    : warning('damage', target, `has not yet repaired ${place}`, unrepairedHint(damage))
  return { ...check, damage }
}

function unrepairedHint(damage: UnrepairedDamage): string {
  if (!isOfLog(damage)) return `${UNREPAIRED_HINT}; ${RECIPE}`
  const giveUp = `if no copy will return, consumers wait until you run ${acknowledgement(damage)}`
  return `${UNREPAIRED_HINT}; ${FILES_HINT}; ${giveUp}; ${RECIPE}`
}

function lostHint(damage: UnrepairedDamage): string {
  if (!isOfLog(damage))
    return `${LOST_HINT}; a restart of the broker clears this finding; ${RECIPE}`
  return `${LOST_HINT}; ${FILES_HINT}; to clear this finding, run ${acknowledgement(damage)}; ${RECIPE}`
}

function isOfLog({ from, kind }: UnrepairedDamage): boolean {
  return (kind === 'record' || kind === 'log_file') && from !== undefined
}

function acknowledgement({ from, to }: UnrepairedDamage): string {
  return `\`apogee broker set-config acknowledgedLosses ${from}-${to} -b HOST:PORT\`, with any other ranges separated by commas`
}

function checkOmitted(target: string, summary: DamageSummary): Check[] {
  const { lostCount, lostMessages, unrepaired, unrepairedCount, untrackedCount } = summary
  const more = unrepairedCount - unrepaired.length + untrackedCount
  if (more <= 0) return []
  const text = `has found ${counted(more, 'more damaged place')}`
  const hint = "the broker's log has the details; `apogee store check` examines a stopped store"
  const moreLost = lostCount - unrepaired.filter(({ isLost }) => isLost).length
  if (moreLost <= 0) return [warning('damage', target, text, hint)]
  const total = `${counted(lostMessages, 'message')} lost in total`
  return [problem('damage', target, `${text}, ${moreLost} without an intact copy; ${total}`, hint)]
}

function checkMoreMessages(target: string, { moreMessages = [] }: DamageSummary): Check[] {
  if (moreMessages.length === 0) return []
  const text = `has also lost ${moreMessages.map(rangeText).join(', ')}`
  const hint = `for the complete list, search the broker's log for messages_lost; ${RECIPE}`
  return [problem('damage', target, text, hint)]
}

function rangeText({ from, queueId, to, topic }: LostRange): string {
  return `${topic} queue ${queueId} ${offsetsText(from, to)}`
}

function checkRepaired(target: string, { repaired, repairedCount }: DamageSummary): Check[] {
  if (repairedCount === 0) return []
  const more = repairedCount - repaired.length
  const places = `${repaired.map(placeText).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
  const text = `has repaired ${counted(repairedCount, 'damaged place')} since its start: ${places}`
  const hint = `check the disk, and replace it unless the damage has another known cause; a restart of the broker clears this finding; ${RECIPE}`
  return [warning('damage', target, text, hint)]
}

function placeText({ file, from, kind, to }: DamagedPlace): string {
  const name = `${KINDS.get(kind) ?? kind} ${file}`
  if (from === undefined) return name
  const offsets = offsetsText(from, to ?? from + 1)
  return `${name} (${kind === 'queue' ? 'queue' : 'log'} ${offsets})`
}

function lossText({ lostMessages, messages }: UnrepairedDamage): string {
  if (lostMessages === 0) return ''
  const lost = `; ${counted(lostMessages, 'message')} lost`
  if (messages.length === 0) return `${lost}, in topics that you may not view`
  const more = messages.reduce((rest, { from, to }) => rest - (to - from), lostMessages)
  return `${lost}: ${messages.map(rangeText).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}

/** Writes [from, to) with its last offset, as people read a range. */
function offsetsText(from: number, to: number): string {
  return to - from <= 1 ? `offset ${from}` : `offsets ${from} to ${to - 1}`
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}
