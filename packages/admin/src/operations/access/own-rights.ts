// Finds out what the caller itself may do, at Apogee's brokers and at Apache's.
import { parseActions, RuleIndex } from '@apogee/access'
import { parseIpAddress } from '@apogee/base'
import {
  AccessExplanation,
  ApogeeRequestCode,
  ExplainAccessHeader,
  Permitted,
  ResponseCode,
} from '@apogee/protocol'
import type { ResourceType } from '@apogee/remoting'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { inParallel } from '../answers.ts'
import { ClusterOperations } from '../cluster-operations.ts'
import { readPages } from '../table-pages.ts'
import type { UserRequests } from './user-requests.ts'
import { checkedRule, orUsageError } from './wire-forms.ts'

/** The right to one action. Without a name, the right to it on any one resource of the type is enough. */
export interface RightQuestion {
  readonly type: ResourceType
  readonly name?: string | undefined
  readonly action: 'Pub' | 'Sub' | 'Create' | 'Update' | 'Delete' | 'Get' | 'List'
}

/**
 * The verdict of a broker on the keys of the caller. `unchecked`: the broker has not objected, but may have no access
 * control. Apache's brokers give no clearer answer.
 */
export type KeysVerdict = 'accepted' | 'refused' | 'unchecked'

/** Sends a request that needs a valid signature and no right. */
export async function keysVerdict(
  transport: AdminTransport,
  address: string,
): Promise<KeysVerdict> {
  try {
    await explain(transport, address, { type: 'Topic', name: 'any', action: 'Get' })
    return 'accepted'
  } catch (error) {
    if (hasCode(error, AdminErrorCode.NOT_SUPPORTED)) return 'unchecked'
    if (hasCode(error, AdminErrorCode.NO_PERMISSION)) return 'refused'
    throw error
  }
}

/** Asks the broker, or where it cannot answer, goes by the rules of the user. A user that may not read these gets false. */
export async function hasRight(
  transport: AdminTransport,
  broker: UserRequests,
  user: string,
  question: RightQuestion,
): Promise<boolean> {
  try {
    const { allowed, dryRun } = await explain(transport, broker.address, question)
    if (allowed || dryRun || question.name !== undefined) return allowed || dryRun
    if ((await permittedAt(transport, broker.address, 'Cluster')) !== null) return false
  } catch (error) {
    if (!hasCode(error, AdminErrorCode.NOT_SUPPORTED)) throw error
  }
  try {
    return await isAllowedByRules(broker, user, question)
  } catch (error) {
    // The brokers of 4.x do not show their rules, so they decide when the request comes.
    if ((error as AdminError).responseCode === ResponseCode.REQUEST_CODE_NOT_SUPPORTED) return true
    if (hasCode(error, AdminErrorCode.NO_PERMISSION)) return false
    throw error
  }
}

/** Returns the caller's topics or groups on a broker. Null if it may list them all, or the broker cannot tell. */
export async function permittedAt(
  transport: AdminTransport,
  address: string,
  type: ResourceType,
): Promise<Permitted | null> {
  const header = { resourceType: 'string' } as const
  const request = { code: ApogeeRequestCode.LIST_PERMITTED, header, values: { resourceType: type } }
  const timeoutMs = transport.timeoutMs
  const pages = await readPages(transport, address, { ...request, timeoutMs }, Permitted).catch(
    (error: unknown) => {
      if (error instanceof AdminError && error.responseCode !== null) return []
      throw error
    },
  )
  if (pages.length === 0) return null
  const topics = pages.flatMap((page) => page.topics.map((one) => [one.topicName, one] as const))
  const groups = pages.flatMap((page) => page.groups.map((one) => [one.groupName, one] as const))
  return { topics: [...new Map(topics).values()], groups: [...new Map(groups).values()] }
}

/** Returns the names on which the caller has Get, without causing a denial. Returns all if no broker can tell. */
export async function viewable(
  transport: AdminTransport,
  type: ResourceType,
  names: readonly string[],
): Promise<readonly string[]> {
  const brokers = await new ClusterOperations(transport).readers({}).catch(() => [])
  const probes = brokers.map(async ({ address }) =>
    (await keysVerdict(transport, address)) === 'accepted' ? address : null,
  )
  const fastest = await Promise.any(probes).catch(() => null)
  if (fastest === null) return names
  const verdicts = await inParallel(names, (name) =>
    explain(transport, fastest, { type, name, action: 'Get' }),
  )
  return names.filter((_, at) => verdicts[at]!.allowed || verdicts[at]!.dryRun)
}

function explain(
  transport: AdminTransport,
  address: string,
  { action, name = 'any', type }: RightQuestion,
): Promise<AccessExplanation> {
  const values = { user: '', resource: `${type}:${name}`, actions: action }
  const request = { code: ApogeeRequestCode.EXPLAIN_ACCESS, header: ExplainAccessHeader, values }
  return transport.callBody(address, request, AccessExplanation)
}

/** The caller does not know the address at which the broker sees it, so an Allow counts for all and a Deny for none. */
async function isAllowedByRules(
  broker: UserRequests,
  user: string,
  { action, name, type }: RightQuestion,
): Promise<boolean> {
  if ((await broker.user(user))?.isSuper === true) return true
  const actions = orUsageError(parseActions([action]))
  const rules = (await broker.rulesOf(user))
    .filter(({ decision, sourceIps }) => decision === 'Allow' || sourceIps.length === 0)
    .map((rule) => checkedRule({ ...rule, sourceIps: [] }))
  const index = new RuleIndex(rules)
  const ruled = rules.map(({ resource }) => resource.replace(/^\w+:|\*$/g, ''))
  return (name === undefined ? ruled : [name]).some(
    (one) => index.find(type, one, actions, ANY_HOST, false)?.decision === 'Allow',
  )
}

const ANY_HOST = parseIpAddress('0.0.0.0')!

function hasCode(error: unknown, code: AdminErrorCode): boolean {
  return error instanceof AdminError && error.code === code
}
