import { shellWord } from '@apogee/base'
import { decodeHaLogPart, type HaLogPart, membersOf } from './ha-notes.ts'

/** GIVE_UP_DIVERGED_LOG. */
export const GiveUpDivergedLogRequestHeader = {
  slaveId: 'long',
  /** The start of the broker's own part, so that the request applies only to the divergence that the operator has seen. */
  from: 'long',
} as const

/** GET_BROKER_RUNTIME_INFO has one entry for each divergence: this prefix and the slave's brokerId, with JSON as value. */
export const DIVERGENCE_KEY_PREFIX = 'divergence_'

/** A master and a slave whose logs cannot be brought together unless one of them gives up messages. */
export interface HaDivergence {
  readonly slaveId: number
  /** False when the logs have no common part, so that both parts are whole logs. */
  readonly hasCommonPart: boolean
  /** The part that only the master has; null when the master is of a version that does not tell it. */
  readonly master: HaLogPart | null
  /** The part that only the slave has. */
  readonly slave: HaLogPart
}

/** Returns the divergences in a broker's answer to GET_BROKER_RUNTIME_INFO, without entries that are malformed. */
export function divergencesOf(runtime: ReadonlyMap<string, string>): HaDivergence[] {
  return [...runtime].flatMap(([key, text]) => {
    if (!key.startsWith(DIVERGENCE_KEY_PREFIX)) return []
    const members = membersOf(text)
    const slaveId = Number(key.slice(DIVERGENCE_KEY_PREFIX.length))
    const slave = decodeHaLogPart(members['slave'])
    if (slave === null || !Number.isSafeInteger(slaveId)) return []
    const hasCommonPart = members['hasCommonPart'] === true
    return [{ slaveId, hasCommonPart, master: decodeHaLogPart(members['master']), slave }]
  })
}

/** Returns a sentence that says what each side has. */
export function divergenceText({ hasCommonPart, master, slave, slaveId }: HaDivergence): string {
  const start = hasCommonPart ? 'the logs have diverged' : 'the logs have no common part'
  const masters =
    master === null
      ? 'the master did not report its diverged range'
      : `only the master has ${partText(master)}`
  return `${start}: ${masters}; only slave ${slaveId} has ${partText(slave)}`
}

/** Returns the commands with which an operator chooses a side. */
export function divergenceHint(brokerName: string): string {
  const command = `apogee broker resolve-divergence -b ${shellWord(brokerName)} --keep`
  return `choose the side to keep with \`${command} master\` or \`${command} slave\`; the other side moves its part to diverged/ in its store`
}

function partText({ countedTo, end, firstMs, from, lastMs, messages }: HaLogPart): string {
  const counted = `${countedTo < end ? 'at least ' : ''}${messages} message${messages === 1 ? '' : 's'}`
  const count = countedTo === from && from < end ? 'an unknown number of messages' : counted
  const times = messages === 0 ? '' : `, stored ${timeText(firstMs)} to ${timeText(lastMs)}`
  return `${count} (${end - from} bytes from offset ${from}${times})`
}

function timeText(ms: number): string {
  return new Date(ms).toJSON() ?? String(ms)
}
