import { AdminError, AdminErrorCode } from '../admin-error.ts'
import { brokerIdentity } from './broker-identity.ts'
import type { BrokerOperations } from './broker-operations.ts'

/** A data member that a witness keeps from becoming the leader. */
export interface StaleMember {
  /** For example `broker-a/n1`. */
  readonly name: string
  readonly address: string
  /** A lower bound of the commit log bytes that it lacks; null when unknown. */
  readonly missingBytes: number | null
}

/** Chooses the member that would lose the least. Throws ADMIN_REFUSED unless it is stale and all members respond. */
export function leastStale(
  brokerName: string,
  { problems, results }: Awaited<ReturnType<BrokerOperations['status']>>,
): StaleMember {
  const refusal = (reason: string): AdminError =>
    new AdminError(AdminErrorCode.REFUSED, `cannot accept a loss in ${brokerName}: ${reason}`)
  if (results.some(({ value }) => value.get('raftRole') === 'leader'))
    throw refusal('it has a leader')
  // The member that was lost is not registered, which is why this command is needed.
  const silent = problems.find(({ code }) => code !== AdminErrorCode.BROKER_NOT_FOUND)
  if (silent !== undefined)
    throw refusal(`${silent.target} does not respond, and may have the missing messages`)
  const endOf = (said: ReadonlyMap<string, string>) => Number(said.get('commitLogMaxOffset'))
  const { broker, value } = results.toSorted((a, b) => endOf(b.value) - endOf(a.value))[0]!
  const { name } = brokerIdentity({ ...broker, runtime: value }, [])
  const missing = value.get('raftMissingBytes')
  if (!missing) throw refusal(`no witness reports ${name}, which has the most data, as stale`)
  if (!value.get('raftWitnessesConnected')) throw refusal('its witness is down; start it first')
  // A backup has no terms, so a member with terms would not vote for it, although its own log is shorter.
  const older = results.find((other) => Number(other.value.get('raftLastTerm')) > 0)
  if (value.get('raftLastTerm') === '0' && older !== undefined) {
    const other = brokerIdentity({ ...older.broker, runtime: older.value }, []).name
    throw refusal(
      `${name} has a restored backup that is newer than the store of ${other}; stop ${other}, move its store aside, start it with an empty one, and repeat the command`,
    )
  }
  return { name, address: broker.address, missingBytes: Number(missing) || null }
}
