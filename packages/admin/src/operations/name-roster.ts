// Reads and changes the retirement of a broker name at the NameServers of one site.
import { ApogeeRequestCode, ClusterInfo, ResponseCode } from '@apogee/protocol'
import type { AdminTransport } from '../transport/admin-transport.ts'
import { askEach, orNull, type Problem } from './answers.ts'
import { ROSTER_REQUEST } from './missing-brokers.ts'

export interface NameRoster {
  readonly views: readonly ClusterInfo[]
  readonly problems: readonly Problem[]
  /** The brokerIds that are registered under the name. */
  readonly ids: readonly number[]
  readonly isRetired: boolean
}

/** Returns the names that are retired at every NameServer that knows them. */
export function retiredNames(views: readonly ClusterInfo[]): string[] {
  const entries = views.flatMap(({ knownBrokers }) => [...(knownBrokers ?? [])])
  return [...Map.groupBy(entries, ([name]) => name)].flatMap(([name, all]) =>
    all.every(([, { isRetired }]) => isRetired) ? name : [],
  )
}

/** Rejects if no NameServer responds. */
export async function readRoster(transport: AdminTransport, name: string): Promise<NameRoster> {
  const { problems, results: views } = await askEach(
    await transport.allNamesrvs(),
    String,
    (address) => transport.callBody(address, ROSTER_REQUEST, ClusterInfo),
  )
  return {
    views,
    problems,
    ids: views.flatMap((view) => [...(view.brokerAddrTable.get(name)?.brokerAddrs.keys() ?? [])]),
    isRetired: views.some((view) => view.knownBrokers?.get(name)?.isRetired),
  }
}

/** Resolves to the NameServers that have failed, and rejects if all fail. Apogee 0.9.0 ignores `isCancelled`. */
export async function changeRoster(
  transport: AdminTransport,
  brokerName: string,
  { isCancelled = false, onlySlaves = false }: { isCancelled?: boolean; onlySlaves?: boolean } = {},
): Promise<readonly Problem[]> {
  const header = { brokerName: 'string', onlySlaves: 'boolean', isCancelled: 'boolean?' } as const
  const values = { brokerName, onlySlaves, isCancelled: isCancelled || null }
  const request = { code: ApogeeRequestCode.FORGET_BROKER, header, values }
  const { problems } = await askEach(await transport.allNamesrvs(), String, (address) =>
    orNull(transport.call(address, request), ResponseCode.REQUEST_CODE_NOT_SUPPORTED),
  )
  return problems
}
