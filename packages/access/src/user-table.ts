import { compareText } from '@apogee/base'
import type { PolicyType, Rule, User } from './model.ts'

/** The values of the registers of a user. A rule register is named `Custom Topic:orders`; an empty list is a removed rule. */
interface Values {
  /** The user exists when this register is younger than `deleted`. */
  created: true
  /** Voids all older registers, so that a name which is used again inherits nothing. */
  deleted: true
  passwords: readonly string[]
  isSuper: boolean
  isEnabled: boolean
  [rules: `${PolicyType} ${string}`]: readonly Rule[]
}

/** One attribute of one user, with the time of its last change. */
export interface Register {
  readonly user: string
  readonly key: keyof Values
  readonly stamp: number
  readonly value: Values[keyof Values]
}

/** The attributes that a change sets. */
export type UserChange = Partial<Pick<User, 'passwords' | 'isSuper' | 'isEnabled'>>

/** The stamp of users from a configuration file. Every change by an administrator is younger. */
const SEED_STAMP = 1

/**
 * The users and rules of a cluster. Every server has a copy and accepts changes. Each attribute of a user, and its rule for
 * each resource, is a register in which the last write wins. Copies that have merged the same registers are equal, in
 * whatever order these came.
 */
export class UserTable {
  private readonly wallMs: () => number
  private readonly registers = new Map<string, Map<keyof Values, Register>>()
  private readonly users = new Map<string, User>()
  private readonly listeners: ((changed: readonly Register[]) => void)[] = []
  private lastStamp = SEED_STAMP

  constructor(wallMs: () => number) {
    this.wallMs = wallMs
  }

  get(name: string): User | undefined {
    return this.users.get(name)
  }

  /** Returns all users, sorted by name. */
  list(): User[] {
    return [...this.users.values()].sort((a, b) => compareText(a.name, b.name))
  }

  /** Yields the whole state, with the registers of deleted users. */
  *allRegisters(): Generator<Register> {
    for (const ofUser of this.registers.values()) yield* ofUser.values()
  }

  /** Calls `listener` with the registers that a change or a merge has replaced. */
  onChange(listener: (changed: readonly Register[]) => void): void {
    this.listeners.push(listener)
  }

  /** Adds a Super user from the configuration, unless the table knows anything of that name. */
  seed(name: string, password: string): void {
    this.seedUser({ name, passwords: [password], isSuper: true, isEnabled: true, rules: [] })
  }

  /** Adds a user from a file, unless the table knows anything of that name. Returns whether it was added. */
  seedUser({ name, rules, ...attributes }: User): boolean {
    if (this.registers.has(name)) return false
    this.write(
      name,
      { created: true, ...attributes, ...Object.groupBy(rules, ruleKey) },
      SEED_STAMP,
    )
    return true
  }

  create(name: string, user: Required<UserChange>): void {
    this.write(name, { created: true, ...user })
  }

  update(name: string, change: UserChange): void {
    this.write(name, change)
  }

  delete(name: string): void {
    this.write(name, { deleted: true })
  }

  /** Replaces the rules that a user has for the policies and resources of these rules. Its other rules stay. */
  putRules(name: string, rules: readonly Rule[]): void {
    this.write(name, Object.groupBy(rules, ruleKey))
  }

  /** Removes the rules that a user has for the policies and resources of these rules. */
  removeRules(name: string, rules: readonly Pick<Rule, 'policy' | 'resource'>[]): void {
    this.write(name, Object.fromEntries(rules.map((rule) => [ruleKey(rule), []])))
  }

  /** Adopts the registers that are younger than those of this copy. */
  merge(registers: Iterable<Register>): void {
    const changed: Register[] = []
    for (const register of registers) {
      this.lastStamp = Math.max(this.lastStamp, register.stamp)
      const ofUser = this.registers.get(register.user) ?? new Map<keyof Values, Register>()
      this.registers.set(register.user, ofUser)
      if (!supersedes(register, ofUser)) continue
      if (register.key === 'deleted') {
        for (const [key, { stamp }] of ofUser) if (stamp <= register.stamp) ofUser.delete(key)
      }
      ofUser.set(register.key, register)
      changed.push(register)
    }
    for (const name of new Set(changed.map(({ user }) => user))) this.rebuild(name)
    if (changed.length > 0) for (const listener of this.listeners) listener(changed)
  }

  /** The stamp exceeds all that this copy has seen, so a change takes effect although another server's clock is ahead. */
  private write(
    user: string,
    values: Partial<Values>,
    stamp = Math.max(Math.floor(this.wallMs()), this.lastStamp + 1),
  ): void {
    const entries = Object.entries(values) as [keyof Values, Register['value']][]
    this.merge(entries.map(([key, value]) => ({ user, key, stamp, value })))
  }

  private rebuild(name: string): void {
    const ofUser = this.registers.get(name)!
    if (!ofUser.has('created')) {
      this.users.delete(name)
      return
    }
    const rules = [...ofUser.values()]
      .filter(({ key }) => key.includes(' '))
      .sort((a, b) => compareText(a.key, b.key))
      .flatMap(({ value }) => value as readonly Rule[])
    this.users.set(name, {
      name,
      passwords: (ofUser.get('passwords')?.value ?? []) as readonly string[],
      isSuper: ofUser.get('isSuper')?.value === true,
      isEnabled: ofUser.get('isEnabled')?.value === true,
      rules,
    })
  }
}

function ruleKey({
  policy,
  resource,
}: Pick<Rule, 'policy' | 'resource'>): `${PolicyType} ${string}` {
  return `${policy} ${resource}`
}

/** Of two writes with one stamp, the value decides, so that all copies choose the same. */
function supersedes(register: Register, ofUser: ReadonlyMap<keyof Values, Register>): boolean {
  if (register.stamp <= (ofUser.get('deleted')?.stamp ?? 0)) return false
  const present = ofUser.get(register.key)
  if (present === undefined) return true
  if (register.stamp !== present.stamp) return register.stamp > present.stamp
  return JSON.stringify(register.value) > JSON.stringify(present.value)
}
