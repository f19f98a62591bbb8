import { type BrokerStatus, raftMembers } from '@apogee/admin'
import type { LastContact } from './views.ts'

/** Takes the latest contact that any member of `group` reports, because followers talk only to the leader. */
export function lastContactOf(memberId: string, group: readonly BrokerStatus[]): LastContact {
  let agoMs: number | null = null
  let address: string | null = null
  let raftAddress: string | null = null
  for (const { runtime } of group) {
    if (runtime === null) continue
    raftAddress ??= raftMembers(runtime.get('raftMembers')).get(memberId) ?? null
    const contact = /^(\d+) (.*)$/.exec(runtime.get(`raftContact_${memberId}`) ?? '')
    if (contact === null) continue
    if (agoMs !== null && agoMs <= Number(contact[1])) continue
    agoMs = Number(contact[1])
    address = contact[2] || null
  }
  return { agoMs, address, raftAddress }
}
