import { compareText } from '@apogee/base'
import type { PolicyType, Rule, User } from './model.ts'

/** The values of a user's registers. A rule register is named `Custom Topic:orders`; an empty list is a removed rule. */
interface Values {
  /** The user exists when its generation has this register. */
  created: true
  /** The first register of each generation that a deletion has begun. */
  deleted: true
  passwords: readonly string[]
  isSuper: boolean
  isEnabled: boolean
  [rules: `${PolicyType} ${string}`]: readonly Rule[]
}

/** One attribute of one user, with the time of its last change. */
export interface Register {
  readonly user: string
  /** The time of the last deletion of this name that the writer knew; 0 when there was none. */
  readonly generation: number
  readonly key: keyof Values
  /** Negative for a seed. */
  readonly stamp: number
  readonly value: Values[keyof Values]
}

/** The attributes that a change sets. */
export type UserChange = Partial<Pick<User, 'passwords' | 'isSuper' | 'isEnabled'>>

type Registers = Map<keyof Values, Register>

/**
 * The users and rules of a cluster. Every server has a copy and accepts changes. Each attribute of a user, and its rule for
 * each resource, is a register in which the last write wins. Copies that have merged the same registers are equal, in
 * whatever order these came.
 *
 * A deletion begins a new generation of the name, and voids the registers of earlier ones whatever their stamps are. So a
 * server that has missed the deletion cannot bring the user back, and a name that is used again inherits nothing.
 */
export class UserTable {
  private readonly wallMs: () => number
  private readonly registers = new Map<string, Registers>()
  private readonly users = new Map<string, User>()
  private readonly listeners: ((names: ReadonlySet<string>) => void)[] = []

  constructor(wallMs: () => number) {
    this.wallMs = wallMs
  }

  /** The number of users. */
  get size(): number {
    return this.users.size
  }

  /** The number of users and of deleted names. */
  get nameCount(): number {
    return this.registers.size
  }

  get(name: string): User | undefined {
    return this.users.get(name)
  }

  /** Returns all users, sorted by name. */
  list(): User[] {
    return [...this.users.values()].sort((a, b) => compareText(a.name, b.name))
  }

  /** Yields the names of all users, and the deleted names. */
  names(): Iterable<string> {
    return this.registers.keys()
  }

  /** Returns the registers of a name, sorted by key. All have one generation. */
  registersOf(name: string): Register[] {
    const registers = [...(this.registers.get(name)?.values() ?? [])]
    return registers.sort((a, b) => compareText(a.key, b.key))
  }

  /** Yields the whole state, with the registers of deleted users. */
  *allRegisters(): Generator<Register> {
    for (const ofUser of this.registers.values()) yield* ofUser.values()
  }

  /** Calls `listener` with the names whose registers a change or a merge has replaced. */
  onChange(listener: (names: ReadonlySet<string>) => void): void {
    this.listeners.push(listener)
  }

  /**
   * Adds a user from a file, unless the table knows anything of that name. Returns whether it was added. The stamp is the
   * negated time: every change by an administrator wins over a seed, and the first seed wins over those of later servers.
   */
  seedUser({ isEnabled, isSuper, name, passwords, rules }: User): boolean {
    if (this.registers.has(name)) return false
    const values = { created: true, passwords, isSuper, isEnabled } as const
    const stamp = Math.min(-1, -Math.floor(this.wallMs()))
    this.write(name, { ...values, ...Object.groupBy(rules, ruleKey) }, stamp)
    return true
  }

  create(name: string, user: Required<UserChange>): void {
    this.write(name, { created: true, ...user })
  }

  update(name: string, change: UserChange): void {
    this.write(name, change)
  }

  delete(name: string): void {
    this.merge([deletion(name, this.stampAfter(generationOf(this.registers.get(name))))])
  }

  /** Replaces the rules that a user has for the policies and resources of these rules. Its other rules stay. */
  putRules(name: string, rules: readonly Rule[]): void {
    this.write(name, Object.groupBy(rules, ruleKey))
  }

  /** Removes the rules that a user has for the policies and resources of these rules. */
  removeRules(name: string, rules: readonly Pick<Rule, 'policy' | 'resource'>[]): void {
    this.write(name, Object.fromEntries(rules.map((rule) => [ruleKey(rule), []])))
  }

  /** Adopts the registers that are younger than those of this copy. Returns the names that have changed. */
  merge(registers: Iterable<Register>): ReadonlySet<string> {
    return this.replace([], registers)
  }

  /** Forgets all registers of `names`, and then merges. This is for copies that only mirror a file or another server. */
  replace(names: Iterable<string>, registers: Iterable<Register>): ReadonlySet<string> {
    const changed = new Set([...names].filter((name) => this.registers.delete(name)))
    for (const register of registers) if (this.adopt(register)) changed.add(register.user)
    for (const name of changed) this.rebuild(name)
    if (changed.size > 0) for (const listener of this.listeners) listener(changed)
    return changed
  }

  private adopt(register: Register): boolean {
    const { generation, key, user } = register
    const ofUser: Registers = this.registers.get(user) ?? new Map()
    this.registers.set(user, ofUser)
    const known = generationOf(ofUser)
    if (generation > known) {
      ofUser.clear()
      ofUser.set('deleted', deletion(user, generation))
    } else if (generation < known || !supersedes(register, ofUser.get(key))) return false
    ofUser.set(key, register)
    return true
  }

  private write(user: string, values: Partial<Values>, seedStamp?: number): void {
    const ofUser = this.registers.get(user)
    const generation = generationOf(ofUser)
    const entries = Object.entries(values) as [keyof Values, Register['value']][]
    const last = entries.reduce((max, [key]) => Math.max(max, ofUser?.get(key)?.stamp ?? 0), 0)
    const stamp = seedStamp ?? this.stampAfter(last)
    this.merge(entries.map(([key, value]) => ({ user, generation, key, stamp, value })))
  }

  /** The stamp exceeds the one that it replaces, so a change takes effect although another server's clock is ahead. */
  private stampAfter(last: number): number {
    return Math.max(Math.floor(this.wallMs()), last + 1)
  }

  private rebuild(name: string): void {
    const ofUser = this.registers.get(name)
    const created = ofUser?.get('created')
    if (ofUser === undefined || created === undefined) {
      this.users.delete(name)
      return
    }
    // The rules of a seed count only when this seed has created the user.
    const rules = this.registersOf(name)
      .filter(({ key, stamp }) => key.includes(' ') && (stamp > 0 || stamp === created.stamp))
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

/** Returns the key of the register that holds a rule. */
export function ruleKey({
  policy,
  resource,
}: Pick<Rule, 'policy' | 'resource'>): `${PolicyType} ${string}` {
  return `${policy} ${resource}`
}

/** Returns the first register of a generation. */
export function deletion(user: string, generation: number): Register {
  return { user, generation, key: 'deleted', stamp: generation, value: true }
}

/** Returns the value of a register as it is stored and sent. The key has the policy and the resource of rules. */
export function storedValue({ key, value }: Register): unknown {
  if (!key.includes(' ')) return value
  return (value as readonly Rule[]).map((rule) => [rule.decision, rule.actions, rule.sourceIps])
}

function generationOf(ofUser: Registers | undefined): number {
  return ofUser?.get('deleted')?.generation ?? 0
}

/** Of two writes with one stamp, the value decides, so that all copies choose the same. */
function supersedes(register: Register, present: Register | undefined): boolean {
  if (present === undefined) return true
  if (register.stamp !== present.stamp) return register.stamp > present.stamp
  return JSON.stringify(storedValue(register)) > JSON.stringify(storedValue(present))
}
