// Compares the users of a file with those of every master and slave.

import { describeRule, type Rule, SERVER_USER } from '@apogee/access'
import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import { withMissed } from '../../operations/access/missed-servers.ts'
import { UserRequests } from '../../operations/access/user-requests.ts'
import { type AccessRule, checkedRule, userInfoOf } from '../../operations/access/wire-forms.ts'
import { inParallel } from '../../operations/answers.ts'
import { missingMembers } from '../../operations/missing-members.ts'
import type { BrokerTarget, Where } from '../../operations/where.ts'
import { secretsOf } from '../access/access-options.ts'
import type { CommandContext } from '../command.ts'
import { fileError } from '../shared/files.ts'
import { userForm } from './file-forms.ts'
import { textOf } from './members.ts'
import {
  type BrokerUsers,
  type Located,
  type Metadata,
  nameOf,
  readUsers,
  type UserEntry,
} from './metadata.ts'
import { type Change, lacking, type Plan, type Step } from './plan.ts'

interface UserPlanning {
  readonly where: Where
  readonly generatePasswords: boolean
  /** Gets lines about contexts whose password was changed. */
  readonly notes: string[]
}

/** Plans the users and their rules. Throws ADMIN_FILE, ADMIN_NOT_SUPPORTED or ADMIN_NO_PERMISSION. */
export async function planUsers(
  context: CommandContext,
  wanted: Metadata['users'],
  planning: UserPlanning,
): Promise<Plan> {
  const tables = await readAll(context, wanted.size > 0, planning.where)
  const steps: Step[] = []
  const updates: Step[] = []
  const left = tables.flatMap(({ broker, users }) =>
    lacking(users, wanted)
      .filter((name) => name !== SERVER_USER)
      .map((name) => line('leave', name, broker, '')),
  )
  for (const [name, user] of wanted) {
    if (tables.some(({ users }) => users.get(name)?.isReadOnly === true)) {
      throw fileError(`${user.place}: an account with this name is defined in an ACL 1.0 file`)
    }
    steps.push(...creations(context, name, user, tables, planning))
    for (const table of tables) {
      const plan = planRules(context, name, user, table)
      steps.push(...plan.steps)
      left.push(...plan.left)
    }
    updates.push(...update(context, name, user, tables, planning))
  }
  // A change of the caller's own user comes last, because the caller's keys may be invalid afterwards.
  const own = context.secrets?.ownUser?.()
  updates.sort((a, b) => Number(a.target === own) - Number(b.target === own))
  return { steps: [...steps, ...updates], left, losses: [] }
}

async function readAll(
  { admin }: CommandContext,
  isNeeded: boolean,
  where: Where,
): Promise<BrokerUsers[]> {
  const brokers = await admin.cluster.targets(where, true)
  const { transport } = admin
  transport.scope?.addDown(...(await missingMembers(transport, brokers)))
  const tables = await inParallel(brokers, async (broker) => {
    const table = await readUsers(admin, broker)
    if (table !== null || !isNeeded) return table ?? []
    const message = `the file contains users, but access control is off on ${nameOf(broker)}`
    const hint = 'run `apogee access enable`, or use --without-users to apply the rest'
    throw new AdminError(AdminErrorCode.NOT_SUPPORTED, message, { hint })
  })
  return tables.flat()
}

/** Creates the user where it is missing: with the password of the file, of another broker, or a generated one. */
function creations(
  context: CommandContext,
  name: string,
  user: Located<UserEntry>,
  tables: readonly BrokerUsers[],
  { generatePasswords }: UserPlanning,
): Step[] {
  const missing = tables.filter(({ users }) => !users.has(name)).map(({ broker }) => broker)
  if (missing.length === 0) return []
  const elsewhere = tables.map(({ users }) => users.get(name)).find((one) => one !== undefined)
  const known = user.password ?? elsewhere?.password ?? null
  if (known === null && elsewhere !== undefined) throw cannotReadPassword(name)
  if (known === null && !generatePasswords) {
    throw fileError(
      `${user.place}: a new user needs a password: write \`password: \${file:PATH}\` or \`\${env:NAME}\`, or add --generate-passwords`,
    )
  }
  const password = known ?? secretsOf(context).generate()
  const details = [user.isSuper ? 'Super' : 'Normal', ...(user.isEnabled ? [] : ['disabled'])]
  const copied = user.password === null && known !== null
  return missing.map((broker) => ({
    target: nameOf(broker),
    changes: [
      {
        ...line('create', name, broker, details.join(', ')),
        ...(known === null ? { password } : {}),
      },
    ],
    send: sender(context, broker, (to) =>
      to.create({ ...userInfoOf(name, { ...user, password }), copied }),
    ),
  }))
}

function update(
  context: CommandContext,
  name: string,
  user: UserEntry,
  tables: readonly BrokerUsers[],
  { notes, where }: UserPlanning,
): Step[] {
  const { isEnabled, isSuper } = user
  let password: string | undefined
  const changes = tables.flatMap(({ broker, users }) => {
    const before = users.get(name)
    if (before === undefined) return []
    const parts = userForm.differences(before, { ...before, isEnabled, isSuper })
    if (user.password !== null && user.password !== before.password) {
      if (before.password === null) throw cannotReadPassword(name)
      password = user.password
      parts.push('another password')
    }
    return parts.length === 0 ? [] : [line('change', name, broker, parts.join(', '))]
  })
  const send: Step['send'] = async (missed) => {
    const changed = (flag: 'isEnabled' | 'isSuper'): boolean | undefined =>
      tables.some(({ users }) => users.get(name)?.[flag] === !user[flag]) ? user[flag] : undefined
    const change = { isEnabled: changed('isEnabled'), isSuper: changed('isSuper'), password }
    const { problems } = await context.admin.users.update(name, change, where)
    if (password !== undefined) notes.push(...secretsOf(context).changed(name, password))
    missed.push(...problems)
  }
  return changes.length === 0 ? [] : [{ target: name, changes, send }]
}

/** A broker replaces all rules of one policy and resource at once, so rules are compared in these sets. */
function planRules(
  context: CommandContext,
  name: string,
  user: UserEntry,
  { broker, users }: BrokerUsers,
): Omit<Plan, 'losses'> {
  const setsOf = (rules: readonly AccessRule[]): Map<string, Rule[]> =>
    Map.groupBy(rules.map(checkedRule), ({ policy, resource }) => `${policy} ${resource}`)
  const shown = (rules: readonly Rule[]): string => rules.map(describeRule).join('; ')
  const keyOf = (rules: readonly Rule[]): string =>
    textOf(
      [
        ...new Set(
          rules.map((one) => textOf([one.decision, one.actions, one.sourceIps.toSorted()])),
        ),
      ].sort(),
    )
  const [present, wanted] = [setsOf(users.get(name)?.rules ?? []), setsOf(user.rules)]
  const differing = [...wanted].filter(
    ([key, rules]) => keyOf(rules) !== keyOf(present.get(key) ?? []),
  )
  const changes = differing.map(([key, rules]) => {
    const old = present.get(key)
    return line(
      'change',
      name,
      broker,
      `rule: ${old === undefined ? '' : `${shown(old)} -> `}${shown(rules)}`,
    )
  })
  const rules = differing.flatMap(([, set]) => set)
  const send = sender(context, broker, (to) => to.putRules(name, rules))
  return {
    steps: changes.length === 0 ? [] : [{ target: nameOf(broker), changes, send }],
    left: lacking(present, wanted).map((key) =>
      line('leave', name, broker, `rule: ${shown(present.get(key)!)}`),
    ),
  }
}

function sender(
  { transport }: CommandContext,
  { address }: BrokerTarget,
  change: (to: UserRequests) => Promise<void>,
): Step['send'] {
  return async (missed) => {
    const requests = new UserRequests(transport, address)
    await change(requests)
    missed.push(...withMissed([], requests.reports))
  }
}

function line(
  action: Change['action'],
  name: string,
  broker: BrokerTarget,
  details: string,
): Change {
  return { action, kind: 'user', name, brokers: [nameOf(broker)], details }
}

function cannotReadPassword(name: string): AdminError {
  const message = `the password of ${name} is needed, and only Super users can read it`
  return new AdminError(AdminErrorCode.NO_PERMISSION, message)
}
