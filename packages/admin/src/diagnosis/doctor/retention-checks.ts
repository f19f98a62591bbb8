// Checks whether retention has deleted messages that a group had not read, or is about to.
import { isMalformed, shellWord } from '@apogee/base'
import { decodeBody, UNREAD_REPORT_KEY, type UnreadGroup, UnreadReport } from '@apogee/protocol'
import type { BrokerTarget } from '../../operations/where.ts'
import { expiryRemedy, expiryText } from '../find-expiry.ts'
import { brokerTarget, type Check, ok, skipped, warning } from './check.ts'
import type { RuntimeInfo } from './runtime-checks.ts'

/** Apache's brokers and earlier versions send no report, and get no check. */
export function checkRetention(broker: BrokerTarget, runtime: RuntimeInfo): Check[] {
  const text = runtime.get(UNREAD_REPORT_KEY)
  if (text === undefined) return []
  const target = brokerTarget(broker)
  const report = decodeBody(UnreadReport, Buffer.from(text))
  if (isMalformed(report)) return [skipped('retention', target, 'returned a malformed report')]
  const checks = report.groups.flatMap((group) => checksOf(broker, group))
  if (report.more > 0) {
    const hint = 'the apogee_retention_unread_… metrics list all of them'
    checks.push(warning('retention', target, `${report.more} more groups are affected`, hint))
  }
  // Only a master looks ahead. Another broker reports what it has counted while it was the master.
  if (checks.length > 0 || broker.brokerId !== 0) return checks
  return [ok('retention', target, 'retention is not about to delete unread messages')]
}

function checksOf(broker: BrokerTarget, { deleted, expiry, group, topic }: UnreadGroup): Check[] {
  const target = brokerTarget(broker)
  const name = shellWord(group)
  const why = `run \`apogee group why ${name}\` to see why it is behind, or \`apogee group delete ${name}\` if it is unused`
  const checks: Check[] = []
  if (expiry !== undefined) {
    const text = `topic ${topic} has messages that ${group} has not read, which retention will delete ${expiryText(expiry)}`
    const hint = `${expiryRemedy(expiry, broker.clusterName)}; ${why}`
    checks.push(warning('retention', target, text, hint))
  }
  if (deleted > 0) {
    const messages = `${deleted} message${deleted === 1 ? '' : 's'}`
    const text = `retention deleted ${messages} in ${topic} that ${group} had not read`
    const hint = `the group continues from the oldest remaining message; ${why}`
    checks.push(warning('retention', target, text, hint))
  }
  return checks
}
