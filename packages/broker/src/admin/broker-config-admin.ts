import { auditedKeys } from '@apogee/access'
import { isMalformed, type Logger } from '@apogee/base'
import {
  ApogeeRequestCode,
  DataVersion,
  encodeBody,
  encodeClaim,
  formatPropertiesText,
  GetBrokerConfigResponseHeader,
  HeartbeatRequestHeader,
  parsePropertiesText,
  RequestCode,
  ResponseCode,
  SettingDescriptions,
  type StoreClaim,
} from '@apogee/protocol'
import {
  type Answer,
  CLUSTER_GET,
  CLUSTER_UPDATE,
  type Handler,
  handler,
  type Request,
  refuse,
  succeedWith,
  success,
} from '@apogee/remoting'
import type { RehearsalMark } from '@apogee/store'
import { brokerConfigTable } from '../config/config-table.ts'
import { ADDRESS_KEYS } from '../config/identity-keys.ts'
import type { HaServices } from '../replication/ha-services.ts'
import { type AddressChangeDeps, addressRefusal, withAddressChanges } from './address-change.ts'

/** The key with the members of a Raft group. In such a group, changing the key changes the members. */
const PEERS = 'dLegerPeers'

/**
 * Only a Super user changes these keys, in a dry run too. The first ends the enforcement of rights. The others name servers
 * to which this broker sends signed requests, or its log.
 */
const SUPER_KEYS = ['accessControlDryRun', 'namesrvAddr', PEERS]

/** How long the answer to a change of an address waits for the NameServers. Clients give the request 3 s or more. */
const REGISTERED_WAIT_MS = 2000

export interface BrokerConfigAdminDeps extends AddressChangeDeps {
  log: Logger
  rehearsal: RehearsalMark | null
  /** Saves changes for the next start. Resolves to null, or to the reason why it failed. */
  keep: ((changes: ReadonlyMap<string, string>) => Promise<string | null>) | undefined
  ha: Pick<HaServices, 'raft'>
  claim: { readonly current: StoreClaim }
  outer: { waitUntilRegistered(limitMs: number): Promise<void> }
}

/**
 * UPDATE_BROKER_CONFIG (25), GET_BROKER_CONFIG (26). Changes are made in memory, all or none, and then saved in the file
 * that the broker was started with. Only keys marked `reloadable` may change, and none of these names a path, program,
 * address or port. The exceptions are namesrvAddr, and dLegerPeers, which changes the members of the Raft group: see
 * RaftPeers. The advertised addresses change too, but are not saved: a port mapping ends with its container. Java:
 * AdminBrokerProcessor.
 */
export function brokerConfigHandlers(deps: BrokerConfigAdminDeps): Handler[] {
  return [
    handler({
      code: RequestCode.UPDATE_BROKER_CONFIG,
      lane: 'admin',
      access: CLUSTER_UPDATE,
      audited: auditedKeys((name) => brokerConfigTable.get(name) !== undefined),
      header: HeartbeatRequestHeader,
      handle: (request) => updateConfig(deps, request),
    }),
    handler({
      code: RequestCode.GET_BROKER_CONFIG,
      polledBySlaves: true,
      lane: 'admin',
      access: CLUSTER_GET,
      header: HeartbeatRequestHeader,
      handle: () => {
        const { config } = deps
        const version = { stateVersion: 0, timestamp: 0, counter: config.changes }
        const body = Buffer.from(formatPropertiesText(config.dump()), 'utf8')
        const fields = { version: encodeBody(DataVersion, version).toString('utf8') }
        const answer = succeedWith(GetBrokerConfigResponseHeader, fields, body)
        // Other brokers learn from this response who answers at an address: see askIdentity.
        return {
          ...answer,
          fields: new Map([...answer.fields!, ...encodeClaim(deps.claim.current)]),
        }
      },
    }),
    handler({
      code: ApogeeRequestCode.GET_SETTING_DESCRIPTIONS,
      lane: 'admin',
      access: CLUSTER_GET,
      header: {},
      handle: ({ caller }) => describeSettings(deps, caller.user === null || caller.isSuper),
    }),
  ]
}

function describeSettings(deps: BrokerConfigAdminDeps, isSuper: boolean): Answer {
  const locked = lockedKeys(deps)
  const rows = brokerConfigTable.keys.map(({ effect, help, key, reloadable, unit, ...row }) => {
    let change = isSuper || !SUPER_KEYS.includes(key) ? 'runtime' : 'super-user'
    if (reloadable !== true || locked.includes(key)) change = 'restart'
    if (effect !== 'used') change = 'no-effect'
    const defaultValue = `${row.default} ${unit ?? ''}`.trim()
    return [key, { meaning: help, defaultValue, change }] as const
  })
  return success(encodeBody(SettingDescriptions, new Map(rows)))
}

function lockedKeys({ config }: BrokerConfigAdminDeps): string[] {
  return config.values.configBlackList.split(/[;,\s]+/)
}

async function updateConfig(
  deps: BrokerConfigAdminDeps,
  request: Request<unknown>,
): Promise<Answer> {
  if (request.body.length === 0) return success()
  const asked = parsePropertiesText(request.body)
  if (isMalformed(asked)) return refuse(ResponseCode.SYSTEM_ERROR, `${asked.code}: ${asked.detail}`)
  const entries = withAddressChanges(asked, deps)
  if (entries.size === 0) return success()
  const locked = lockedKeys(deps).find((key) => asked.has(key) || entries.has(key))
  if (locked !== undefined)
    return refuse(
      ResponseCode.NO_PERMISSION,
      `CONFIG_NOT_RELOADABLE: ${locked} is in configBlackList`,
    )
  const isGuarded = SUPER_KEYS.some((key) => entries.has(key))
  const isMove = ADDRESS_KEYS.some((key) => entries.has(key))
  const refusal =
    (isGuarded ? request.caller.superRefusal(true) : null) ??
    (isMove ? addressRefusal(request, deps.config) : null)
  if (refusal !== null) return refusal
  if (deps.rehearsal !== null && entries.has('namesrvAddr')) {
    const text = 'REHEARSAL_NOT_ISOLATED: namesrvAddr cannot be changed on a rehearsal copy'
    return refuse(ResponseCode.NO_PERMISSION, text)
  }
  const { remoteAddress } = request.connection
  const peers = entries.get(PEERS)
  const { raft } = deps.ha
  if (peers !== undefined && raft !== null) {
    if (entries.size > 1)
      return refuse(
        ResponseCode.INVALID_PARAMETER,
        `${PEERS} cannot be changed together with other settings`,
      )
    const reason = await raft.peers.change(peers)
    deps.log.info(
      { event: 'raft_membership_change_requested', remoteAddress, peers, reason },
      'A client requested a Raft membership change',
    )
    if (reason === null) return success()
    return refuse(ResponseCode.INVALID_PARAMETER, `${PEERS}: ${reason}`)
  }
  // A setting that needs a restart may be set to its current value. Secrets are never compared.
  const current = deps.config.dump()
  for (const [key, text] of entries) {
    const { reloadable, secret } = brokerConfigTable.get(key) ?? {}
    if (!reloadable && !secret && text.trim() === current.get(key)) entries.delete(key)
  }
  if (entries.size === 0) return success()
  const problems = deps.config.update(entries, ADDRESS_KEYS)
  if (problems.length > 0) {
    deps.log.warn(
      { event: 'config_change_refused', remoteAddress, problems },
      'A broker configuration update was rejected; nothing was changed',
    )
    const isForbidden = problems.some(({ code }) => code === 'CONFIG_NOT_RELOADABLE')
    const code = isForbidden ? ResponseCode.NO_PERMISSION : ResponseCode.INVALID_PARAMETER
    return refuse(code, problems.map(({ key, message }) => `${key}: ${message}`).join('; '))
  }
  deps.log.info(
    { event: 'config_changed', remoteAddress, entries: Object.fromEntries(entries) },
    'The configuration of the broker was changed by a request',
  )
  // The caller's next step is to ask a NameServer for a route.
  if (isMove) await deps.outer.waitUntilRegistered(REGISTERED_WAIT_MS)
  return await save(deps, new Map([...entries].filter(([key]) => !ADDRESS_KEYS.includes(key))))
}

async function save(deps: BrokerConfigAdminDeps, entries: Map<string, string>): Promise<Answer> {
  const failure = deps.keep === undefined || entries.size === 0 ? null : await deps.keep(entries)
  if (failure === null) return success()
  deps.log.warn(
    { event: 'config_save_failed', keys: [...entries.keys()], reason: failure },
    'A configuration change took effect but could not be saved; a restart undoes it',
  )
  return refuse(
    ResponseCode.SYSTEM_ERROR,
    `the change took effect but was not saved, so a restart undoes it: ${failure}`,
  )
}
