// Users and rules as the operations return them, and their conversion from and to the bodies on the wire.
import { actionNames, parseActions, parseResource, parseSourceIps, type Rule } from '@apogee/access'
import { type Decoded, isMalformed } from '@apogee/base'
import type { AclInfo, UserInfo } from '@apogee/protocol'
import { usageError } from '../../admin-error.ts'

/** A user of a cluster. */
export interface AccessUser {
  readonly name: string
  /** Null when the server does not show it. Apogee shows passwords to Super users only. */
  readonly password: string | null
  /** A Super user may do everything, whatever its rules say. */
  readonly isSuper: boolean
  readonly isEnabled: boolean
  /** Whether the previous password is still valid. */
  readonly isRotating: boolean
  /** Whether the user is an account in a file of ACL 1.0, which requests cannot change. */
  readonly isReadOnly: boolean
}

/** The attributes of a user that a change sets. The others stay. */
export interface UserChange {
  readonly password?: string | undefined
  readonly isSuper?: boolean | undefined
  readonly isEnabled?: boolean | undefined
}

/** One rule of a user. */
export interface AccessRule {
  /** `Topic:orders`, `Group:billing`, `Cluster:name`, a prefix such as `Topic:orders*`, or `*`. */
  readonly resource: string
  /** `Pub`, `Sub`, `Create`, `Update`, `Delete`, `Get`, `List` or `All`. */
  readonly actions: readonly string[]
  /** Default `Allow`. */
  readonly decision?: 'Allow' | 'Deny' | undefined
  /** Addresses and networks. The rule holds for all addresses when there are none. */
  readonly sourceIps?: readonly string[] | undefined
  /** Default `Custom`. The rules of the Default policy count only when no Custom rule matches. */
  readonly policy?: 'Custom' | 'Default' | undefined
}

/** A rule with the user who has it. */
export interface UserRule extends AccessRule {
  readonly user: string
  readonly decision: 'Allow' | 'Deny'
  readonly sourceIps: readonly string[]
  readonly policy: 'Custom' | 'Default'
}

export function userOf(info: UserInfo): AccessUser {
  return {
    name: info.username ?? '',
    password: info.password,
    isSuper: info.userType?.toLowerCase() === 'super',
    isEnabled: info.userStatus?.toLowerCase() !== 'disable',
    isRotating: info.rotating === true,
    isReadOnly: info.readOnly === true,
  }
}

export function userInfoOf(name: string, change: UserChange): UserInfo {
  const { isEnabled, isSuper, password = null } = change
  const word = (is: boolean | undefined, yes: string, no: string): string | null =>
    is === undefined ? null : is ? yes : no
  return {
    username: name,
    password,
    userType: word(isSuper, 'Super', 'Normal'),
    userStatus: word(isEnabled, 'enable', 'disable'),
  }
}

/** Returns the name in a subject. A name without `User:` is returned as it is. */
export function nameInSubject(subject: string): string {
  return subject.replace(/^User:/i, '')
}

export function userRulesOf({ policies, subject }: AclInfo): UserRule[] {
  const user = nameInSubject(subject ?? '')
  return policies.flatMap(({ entries, policyType }) =>
    entries.map(
      ({ actions, decision, resource, sourceIps }): UserRule => ({
        user,
        policy: policyType?.toLowerCase() === 'default' ? 'Default' : 'Custom',
        resource,
        actions,
        sourceIps,
        decision: decision.toLowerCase() === 'allow' ? 'Allow' : 'Deny',
      }),
    ),
  )
}

/** Checks a rule, and converts it to the form of the engine. Throws ADMIN_USAGE. */
export function checkedRule(rule: AccessRule): Rule {
  return {
    policy: rule.policy ?? 'Custom',
    resource: orUsageError(parseResource(rule.resource)),
    actions: orUsageError(parseActions(rule.actions)),
    sourceIps: orUsageError(parseSourceIps(rule.sourceIps ?? [])),
    decision: rule.decision ?? 'Allow',
  }
}

export function namedRule(user: string, rule: Rule): UserRule {
  return { user, ...rule, actions: actionNames(rule.actions) }
}

export function orUsageError<T>(value: Decoded<T>): T {
  if (isMalformed(value)) throw usageError(value.detail)
  return value
}
