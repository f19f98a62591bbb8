/**
 * Returns the name under which commands and log lines show a broker: `broker-a/n2` for a member of a Raft group,
 * `broker-a` for a master and `broker-a/1` for a slave. `memberId` is the dLegerSelfId, and is empty or missing outside
 * Raft groups. A member is not named by its brokerId, because elections change that.
 */
export function brokerLabel(
  brokerName: string,
  brokerId: number,
  memberId?: string | null,
): string {
  if (memberId) return `${brokerName}/${memberId}`
  return brokerId === 0 ? brokerName : `${brokerName}/${brokerId}`
}
