import {
  type Roles,
  type Rule,
  ruleChange,
  rulesOfRoles,
  withGranted,
  withRevoked,
} from '@apogee/access'
import {
  AccessExplanation,
  type AccessStatus,
  ApogeeRequestCode,
  AUDIT_ENTRIES_MAX,
  type AuditEntry,
  AuditLogEntries,
  AuditLogHeader,
  ExplainAccessHeader,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode, usageError } from '../../admin-error.ts'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { type Answers, askServers, type Problem, problemOf } from '../answers.ts'
import type { BrokerOperations, OfBroker } from '../broker-operations.ts'
import { type ClusterOperations, expectBrokers } from '../cluster-operations.ts'
import { expectMembers, missingMembers } from '../missing-members.ts'
import type { NamesrvOperations } from '../namesrv-operations.ts'
import type { BrokerTarget, Where } from '../where.ts'
import { hasRight, type KeysVerdict, keysVerdict, type RightQuestion } from './own-rights.ts'
import { UserBrokers } from './user-brokers.ts'
import { type UserRequests, userNotFound } from './user-requests.ts'
import {
  type AccessRule,
  type AccessUser,
  checkedRule,
  namedRule,
  orUsageError,
  type UserRule,
  userInfoOf,
} from './wire-forms.ts'

/** Roles, and single rights that no role has. */
export interface Rights extends Roles {
  readonly rules?: readonly Pick<AccessRule, 'resource' | 'actions'>[] | undefined
}

/** The state of a user after a grant or a revocation. */
export interface RightsChange {
  readonly user: AccessUser
  readonly isCreated: boolean
  /** False when the user had all the granted rights, or none of the revoked ones. */
  readonly isChanged: boolean
  /** All rules of the user. */
  readonly rules: readonly UserRule[]
  readonly problems: readonly Problem[]
}

/** A question to `check`. Any one of the actions is enough. */
export interface AccessQuestion extends Pick<AccessRule, 'resource' | 'actions'> {
  /** The address of the client; by default that of the caller. */
  readonly sourceIp?: string | undefined
}

/** A broker or a NameServer. */
export interface AccessServer {
  /** "host:port". */
  readonly address: string
  /** Null for a NameServer. */
  readonly broker: BrokerTarget | null
}

/** The state of access control at one server. */
export interface ServerAccess extends AccessServer {
  readonly status: AccessStatus
}

const DRY_RUN_KEY = 'accessControlDryRun'

/**
 * Grants rights by role, explains verdicts, rotates passwords, and reads the state of access control. `grant`, `revoke`,
 * `verifyKeys` and `may` work on Apache's brokers too; the others reject there with ADMIN_NOT_SUPPORTED.
 *
 *     await admin.access.grant('shop', { sendsTo: ['orders'] }, { password })
 *     const { allowed, rule } = await admin.access.check('shop', { resource: 'Topic:orders', actions: ['Pub'] })
 */
export class AccessOperations {
  private readonly transport: AdminTransport
  private readonly cluster: ClusterOperations
  private readonly configs: { brokers: BrokerOperations; namesrv: NamesrvOperations }
  private readonly brokers: UserBrokers

  constructor(
    transport: AdminTransport,
    parts: { cluster: ClusterOperations; brokers: BrokerOperations; namesrv: NamesrvOperations },
  ) {
    this.transport = transport
    this.cluster = parts.cluster
    this.configs = parts
    this.brokers = new UserBrokers(transport, parts.cluster)
  }

  /**
   * Grants permissions to a user. A missing user is created with `password`; an existing user's password is unchanged.
   * Rejects with ADMIN_USAGE for an invalid name, or with ADMIN_USER_NOT_FOUND if the user is missing and no password is
   * given. If the result has `problems`, the user may exist without the permissions; repeat the call.
   */
  async grant(
    name: string,
    rights: Rights,
    options: Where & { readonly password?: string | undefined } = {},
  ): Promise<RightsChange> {
    const granted = rulesOfRights(rights)
    const found = await this.brokers.each(options, (broker) => broker.user(name))
    const known = found.results.find(({ value }) => value !== null)?.value ?? null
    const password = known === null ? (options.password ?? null) : known.password
    const user = known ?? { ...NEW_USER, name, password }
    const present = await this.brokers.again(found, async (broker, own) => {
      if (own !== null) return
      if (password === null) throw userNotFound(name)
      await broker.create({ ...userInfoOf(name, { ...user, password }), copied: known !== null })
    })
    try {
      const change = await this.changeRules(name, present, 'GRANT_PERMISSIONS', granted)
      return { ...change, user, isCreated: known === null }
    } catch (error) {
      if (known !== null) throw error
      // The caller must learn that the user exists with this password now.
      const problems = [...present.problems, problemOf(name, error)]
      return { user, isCreated: true, isChanged: false, rules: [], problems }
    }
  }

  /**
   * Revokes permissions. A prefix rule is affected only if that prefix is specified. Rejects with ADMIN_USER_NOT_FOUND.
   */
  async revoke(name: string, rights: Rights, where: Where = {}): Promise<RightsChange> {
    const revoked = rulesOfRights(rights)
    const found = await this.brokers.existing(where, name)
    const having = found.results.filter(({ value }) => value !== null)
    const present = { ...found, results: having }
    const change = await this.changeRules(name, present, 'REVOKE_PERMISSIONS', revoked)
    return { ...change, user: having[0]!.value!, isCreated: false }
  }

  /** Returns whether a user has a permission, and the deciding rule. Users can always check their own permissions. */
  check(user: string, question: AccessQuestion, where: Where = {}): Promise<AccessExplanation> {
    const { actions, resource, sourceIp = null } = question
    const request = {
      code: ApogeeRequestCode.EXPLAIN_ACCESS,
      header: ExplainAccessHeader,
      values: { user, resource, actions: actions.join(','), sourceIp },
    }
    return this.brokers.first(where, (broker) =>
      broker.onlyApogee('permission checks', () =>
        this.transport.callBody(broker.address, request, AccessExplanation),
      ),
    )
  }

  /** Returns whether each broker accepts this client's credentials, or unsigned requests if it has none. */
  async verifyKeys(where: Where = {}): Promise<Answers<OfBroker<KeysVerdict>>> {
    return await askServers(await this.cluster.readers(where), async (broker) => ({
      broker,
      value: await keysVerdict(this.transport, broker.address),
    }))
  }

  /**
   * Returns whether `user`, which must be this client's own user, has a permission. On Apache brokers the result is
   * derived from the user's rules, and is false if the user cannot read them.
   */
  may(user: string, question: RightQuestion, where: Where = {}): Promise<boolean> {
    return this.brokers.first(where, (broker) => hasRight(this.transport, broker, user, question))
  }

  /** Returns the access control status of every broker and NameServer: mode, users, rotations, denials and TLS. */
  async status(): Promise<Answers<ServerAccess>> {
    const brokers = await expectBrokers(this.transport, {})
    return await this.eachServer(brokers, async (requests, server) => ({
      ...server,
      status: await requests.status(),
    }))
  }

  /** Returns the latest `limit` audit log entries (default 100) of the brokers and NameServers, oldest first. */
  async audit(
    options: {
      readonly limit?: number | undefined
      readonly user?: string | undefined
      readonly outcome?: AuditEntry['outcome'] | undefined
    } = {},
  ): Promise<Answers<AuditEntry & { readonly server: string }>> {
    const { limit = 100, outcome = null, user = null } = options
    if (!(limit >= 1 && limit <= AUDIT_ENTRIES_MAX))
      throw usageError(`the limit must be from 1 to ${AUDIT_ENTRIES_MAX}`)
    const request = {
      code: ApogeeRequestCode.GET_AUDIT_LOG,
      header: AuditLogHeader,
      values: { limit, user, outcome },
    }
    const brokers = await expectBrokers(this.transport, {})
    const logs = this.eachServer(brokers, async (requests, { address }) => {
      const { entries } = await requests.onlyApogee('an audit log', () =>
        this.transport.callBody(address, request, AuditLogEntries),
      )
      return entries.map((entry) => ({ ...entry, server: address }))
    })
    const { problems, results } = await expectMembers(this.transport, brokers, logs)
    const entries = results.flat().sort((a, b) => a.timeMs - b.timeMs)
    return { results: entries.slice(-limit), problems }
  }

  /**
   * Gives a user a new password, and keeps the old one valid until `finishRotation`. Rejects with ADMIN_USER_NOT_FOUND,
   * and with ADMIN_REFUSED while an earlier rotation is not finished.
   */
  async rotate(name: string, password: string): Promise<Answers<OfBroker<void>>> {
    const found = await this.rotatable(name)
    if (found.results.some(({ value }) => value?.isRotating && value.password !== password)) {
      const hint = `run \`apogee access rotate ${name} --finish\` to complete that rotation`
      throw new AdminError(AdminErrorCode.REFUSED, `${name} already has two passwords`, { hint })
    }
    const info = { ...userInfoOf(name, { password }), rotation: 'begin' } as const
    return await this.brokers.again(found, (broker) => broker.update(info))
  }

  /** Drops the previous password of a user, if it has one. Rejects with ADMIN_USER_NOT_FOUND. */
  async finishRotation(name: string): Promise<Answers<OfBroker<null>>> {
    const info = { ...userInfoOf(name, {}), rotation: 'finish' } as const
    return await this.brokers.changeKeys(await this.rotatable(name), (one) => one.update(info))
  }

  /**
   * Makes every broker and NameServer reject unauthorized requests or, with `false`, only count them. The servers persist
   * the change. A server with access control disabled needs a restart, and is reported as a problem.
   */
  async enforce(isEnforced = true): Promise<Answers<AccessServer & { isChanged: boolean }>> {
    const wanted = isEnforced ? 'enforcing' : 'dry-run'
    const entries = new Map([[DRY_RUN_KEY, String(!isEnforced)]])
    const before = await this.status()
    const { problems, results } = await askServers(
      before.results,
      async ({ address, broker, status }) => {
        if (status.mode === 'off') throw accessOff(address)
        const isChanged = status.mode !== wanted
        if (isChanged && broker === null) await this.configs.namesrv.setConfig(entries, [address])
        else if (isChanged) await this.configs.brokers.setConfig({ brokerAddr: address }, entries)
        return { address, broker, isChanged }
      },
    )
    const brokers = before.results.flatMap(({ broker }) => broker ?? [])
    const down = await missingMembers(this.transport, brokers)
    return { results, problems: [...before.problems, ...problems, ...down] }
  }

  /** A server that does not know rotations would replace the password, so none may get the request. */
  private async rotatable(name: string): Promise<Answers<OfBroker<AccessUser | null>>> {
    return await this.brokers.again(await this.brokers.existing({}, name), async (broker, user) => {
      await broker.needApogee('two passwords for one user')
      return user
    })
  }

  private async changeRules(
    name: string,
    brokers: Answers<OfBroker<unknown>>,
    request: 'GRANT_PERMISSIONS' | 'REVOKE_PERMISSIONS',
    delta: readonly Rule[],
  ): Promise<Pick<RightsChange, 'isChanged' | 'rules' | 'problems'>> {
    const { problems, results } = await this.brokers.again(brokers, async (broker) => {
      const before = (await broker.rulesOf(name)).map(checkedRule)
      const after = (request === 'GRANT_PERMISSIONS' ? withGranted : withRevoked)(before, delta)
      const { put, removed } = ruleChange(before, after)
      try {
        await broker.sendRules(ApogeeRequestCode[request], name, delta)
      } catch (error) {
        if ((error as AdminError).code !== AdminErrorCode.NOT_SUPPORTED) throw error
        // Apache's brokers and earlier versions can only replace all rules of a resource.
        await broker.putRules(name, put)
        for (const rule of removed) await broker.deleteRules(name, rule)
      }
      return { after, isChanged: put.length + removed.length > 0 }
    })
    const rules = results[0]!.value.after.map((rule) => namedRule(name, rule))
    return { isChanged: results.some(({ value }) => value.isChanged), rules, problems }
  }

  private async eachServer<T>(
    brokers: readonly BrokerTarget[],
    ask: (requests: UserRequests, server: AccessServer) => Promise<T>,
  ): Promise<Answers<T>> {
    const servers: AccessServer[] = [
      ...(await this.transport.allNamesrvs()).map((address) => ({ address, broker: null })),
      ...brokers.map((broker) => ({ address: broker.address, broker })),
    ]
    return await askServers(servers, (server) => ask(this.brokers.at(server.address), server))
  }
}

const NEW_USER = { isSuper: false, isEnabled: true, isRotating: false, isReadOnly: false }

function rulesOfRights(rights: Rights): Rule[] {
  const { rules = [], sourceIps } = rights
  const single = rules.map(({ actions, resource }) => checkedRule({ actions, resource, sourceIps }))
  const all = withGranted(orUsageError(rulesOfRoles(rights)), single)
  if (all.length === 0) throw usageError('at least one permission is required')
  return all
}

function accessOff(address: string): AdminError {
  const hint = 'run `apogee access enable`, then restart the server'
  return new AdminError(AdminErrorCode.REFUSED, `${address} runs without access control`, { hint })
}
