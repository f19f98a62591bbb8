// Converts between users and rules and the bodies of the requests 3001 to 3010.

import { type Decoded, isMalformed, Malformed } from '@apogee/base'
import { type AclInfo, type PolicyEntryInfo, subjectOf, type UserInfo } from '@apogee/protocol'
import {
  actionNames,
  type PolicyType,
  parseActions,
  parseResource,
  parseSourceIps,
  type Rule,
  type User,
} from './model.ts'

const POLICY_TYPES = ['Custom', 'Default'] as const

/** Returns the body that describes a user. It has the current password only with `withPassword`. */
export function userInfoOf(user: User, withPassword: boolean): UserInfo {
  return {
    username: user.name,
    password: withPassword ? (user.passwords[0] ?? null) : null,
    userType: user.isSuper ? 'Super' : 'Normal',
    userStatus: user.isEnabled ? 'enable' : 'disable',
    ...(user.passwords.length > 1 && { rotating: true }),
  }
}

/** Returns the type and the status, as far as a body has them. Malformed: USER_TYPE_UNKNOWN, USER_STATUS_UNKNOWN. */
export function flagsOfUserInfo(
  info: UserInfo,
): Decoded<Partial<Pick<User, 'isSuper' | 'isEnabled'>>> {
  const type = info.userType ? oneOf(['Super', 'Normal'], info.userType, 'USER_TYPE_UNKNOWN') : null
  if (isMalformed(type)) return type
  const status = info.userStatus
    ? oneOf(['enable', 'disable'], info.userStatus, 'USER_STATUS_UNKNOWN')
    : null
  if (isMalformed(status)) return status
  return {
    ...(type !== null && { isSuper: type === 'Super' }),
    ...(status !== null && { isEnabled: status === 'enable' }),
  }
}

/** Returns the body with these rules of a user. */
export function aclInfoOf(user: string, rules: readonly Rule[]): AclInfo {
  const policies = POLICY_TYPES.map((policyType) => ({
    policyType,
    entries: rules
      .filter(({ policy }) => policy === policyType)
      .map(({ actions, decision, resource, sourceIps }) => ({
        resource,
        actions: actionNames(actions),
        sourceIps: [...sourceIps],
        decision,
      })),
  }))
  return {
    subject: subjectOf(user),
    policies: policies.filter(({ entries }) => entries.length > 0),
  }
}

/** Returns the rules in a body. Malformed: ACL_POLICY_UNKNOWN, ACL_DECISION_UNKNOWN, and those of the parts of a rule. */
export function rulesOfAclInfo({ policies }: AclInfo): Decoded<Rule[]> {
  const rules: Rule[] = []
  for (const { entries, policyType } of policies) {
    const policy = parsePolicyType(policyType)
    if (isMalformed(policy)) return policy
    for (const entry of entries) {
      const rule = ruleOfEntry(policy, entry)
      if (isMalformed(rule)) return rule
      rules.push(rule)
    }
  }
  return rules
}

/** Returns the rule of one entry of a policy. Malformed: ACL_DECISION_UNKNOWN, and those of the parts of a rule. */
export function ruleOfEntry(policy: PolicyType, entry: PolicyEntryInfo): Decoded<Rule> {
  const resource = parseResource(entry.resource)
  if (isMalformed(resource)) return resource
  const actions = parseActions(entry.actions)
  if (isMalformed(actions)) return actions
  const sourceIps = parseSourceIps(entry.sourceIps)
  if (isMalformed(sourceIps)) return sourceIps
  const decision = oneOf(['Allow', 'Deny'], entry.decision, 'ACL_DECISION_UNKNOWN')
  return isMalformed(decision) ? decision : { policy, resource, actions, sourceIps, decision }
}

/** Reads the type of a policy; without one it is `Custom`. Malformed: ACL_POLICY_UNKNOWN. */
export function parsePolicyType(text: string | null): Decoded<PolicyType> {
  return text ? oneOf(POLICY_TYPES, text, 'ACL_POLICY_UNKNOWN') : 'Custom'
}

/** Returns the name in `User:name`. Malformed: ACL_SUBJECT_INVALID. */
export function userOfSubject(subject: string | null): Decoded<string> {
  const name = /^user:(.+)$/is.exec(subject ?? '')?.[1]
  return name ?? new Malformed('ACL_SUBJECT_INVALID', 'the subject must be User:name')
}

function oneOf<const T extends string>(
  words: readonly T[],
  text: string,
  code: string,
): Decoded<T> {
  const word = words.find((one) => one.toLowerCase() === text.trim().toLowerCase())
  const quoted = JSON.stringify(text.slice(0, 80))
  return word ?? new Malformed(code, `${quoted} is neither ${words.join(' nor ')}`)
}
