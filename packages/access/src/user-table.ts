import { compareText } from '@apogee/base'
import { ALL_ACTIONS, type PolicyType, type Rule, type User } from './model.ts'
import {
  deletion,
  generationOf,
  isTombstone,
  type Register,
  type Registers,
  supersedes,
  type Values,
} from './registers.ts'
import { decodeDeletedUser, encodeRecord } from './table/user-document.ts'
import { resolveConflicts } from './user-conflicts.ts'
import { ALL_RULES, type Restrictions, UserHistory } from './user-history.ts'

const NO_RULES: readonly Rule[] = []

/** The attributes that a change sets. */
export type UserChange = Partial<Pick<User, 'passwords' | 'isSuper' | 'isEnabled'>>

/**
 * The users and rules of a cluster. Every server has a copy and accepts changes. Each attribute of a user, and its rule for
 * each resource, is a register in which the greater stamp wins. Where that would lose a concurrent change, a merge writes
 * the value that user-conflicts.ts chooses with a still greater stamp.
 *
 * A deletion begins a new generation of the name, and voids the registers of earlier ones whatever their stamps are. So a
 * server that has missed the deletion cannot bring the user back, and a name that is used again inherits nothing.
 */
export class UserTable {
  /** Identifies this copy among those that accept changes. It has no spaces, and is the same after a restart. */
  writer = 'local'
  private readonly wallMs: () => number
  /** Deleted users never expire (ADR 14), so they are kept as their encoded records, which UserRecords shares. */
  private readonly registers = new Map<string, Registers | string>()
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
    const registers = [...this.unpacked(name).values()]
    return registers.sort((a, b) => compareText(a.key, b.key))
  }

  /** Returns the encoded record of a deleted user; null for any other name. */
  deletedRecordOf(name: string): string | null {
    const held = this.registers.get(name)
    return typeof held === 'string' ? held : null
  }

  /** Yields the whole state, with the registers of deleted users. */
  *allRegisters(): Generator<Register> {
    for (const name of this.names()) yield* this.unpacked(name).values()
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
    const entries = entriesOf({ ...values, ...Object.groupBy(rules, ruleKey) })
    this.store(entries.map(([key, value]) => ({ user: name, generation: 0, key, stamp, value })))
    return true
  }

  create(name: string, user: Required<UserChange>): void {
    this.write(name, { created: true, ...user })
  }

  /** A flag that is already false is a restriction only when set alone, because full writes repeat unchanged flags. */
  update(name: string, change: UserChange): void {
    const [first, ...others] = entriesOf(change)
    this.write(
      name,
      change,
      first?.[1] === false && others.length === 0 ? [[first[0], ALL_ACTIONS]] : [],
    )
  }

  delete(name: string): void {
    const history = this.historyOf(name)
    const generation = this.stampAfter(history.generation)
    this.store(
      history.marksOfDeletion(this.writer, this.wallMs()).map((mark) => ({ ...mark, generation })),
    )
  }

  /** Replaces the rules that a user has for the policies and resources of these rules. Its other rules stay. */
  putRules(name: string, rules: readonly Rule[]): void {
    this.changeRules(
      name,
      rules,
      [],
      rules.every(({ decision }) => decision === 'Deny') ? rules : [],
    )
  }

  /** Removes the rules that a user has for the policies and resources of these rules; with null, all rules. */
  removeRules(name: string, rules: readonly Pick<Rule, 'policy' | 'resource'>[] | null): void {
    const keys = new Set(rules?.map(ruleKey) ?? [ALL_RULES])
    const removed = this.get(name)?.rules.filter(
      (rule) => rules === null || keys.has(ruleKey(rule)),
    )
    this.write(
      name,
      emptied(removed ?? []),
      [...keys].map((key) => [key, ALL_ACTIONS]),
    )
  }

  /** Puts and removes rules in one step. The actions of `revoked` are restricted even if this copy does not allow them. */
  changeRules(
    name: string,
    put: readonly Rule[],
    removed: readonly Rule[],
    revoked: readonly Rule[],
  ): void {
    const values = { ...emptied(removed), ...Object.groupBy(put, ruleKey) }
    this.write(
      name,
      values,
      revoked.map((rule) => [ruleKey(rule), rule.actions]),
    )
  }

  /** Records that too few replicas have stored a creation or a password, which then loses against a concurrent one. */
  markUnconfirmed(name: string, key: 'created' | 'passwords'): void {
    const history = this.historyOf(name)
    this.store([
      history.mark('unconfirmed', key, history.nextStamp(this.writer, this.wallMs()), this.writer),
    ])
  }

  /** Merges the users of another copy, each with all its registers. Returns the names that have changed. */
  merge(registers: Iterable<Register>): ReadonlySet<string> {
    const resolved = [...Map.groupBy(registers, ({ user }) => user)].flatMap(([name, theirs]) => {
      if (!this.registers.has(name)) return theirs
      const other = new UserHistory(name, new Map(theirs.map((one) => [one.key, one])))
      return [...theirs, ...resolveConflicts(this.historyOf(name), other)]
    })
    return this.store(resolved)
  }

  /** Forgets all registers of `names`, and then merges. This is for copies that only mirror a file or another server. */
  replace(names: Iterable<string>, registers: Iterable<Register>): ReadonlySet<string> {
    const changed = new Set([...names].filter((name) => this.registers.delete(name)))
    for (const name of changed) this.users.delete(name)
    for (const [name, offered] of Map.groupBy(registers, ({ user }) => user)) {
      const ofUser = this.unpacked(name)
      const adopted = offered.filter((register) => this.adopt(ofUser, register))
      if (adopted.length === 0) continue
      changed.add(name)
      this.rebuild(name, ofUser)
    }
    if (changed.size > 0) for (const listener of this.listeners) listener(changed)
    return changed
  }

  private store(registers: readonly Register[]): ReadonlySet<string> {
    return this.replace([], registers)
  }

  private historyOf(name: string): UserHistory {
    return new UserHistory(name, this.unpacked(name))
  }

  private unpacked(name: string): Registers {
    const held = this.registers.get(name)
    if (typeof held !== 'string') return held ?? new Map()
    return new Map(decodeDeletedUser(held).map((one) => [one.key, one]))
  }

  private adopt(ofUser: Registers, register: Register): boolean {
    const { generation, key, stamp, user } = register
    const known = generationOf(ofUser)
    if (generation > known) {
      ofUser.clear()
      ofUser.set('deleted', deletion(user, generation))
    } else if (generation < known || !supersedes(register, ofUser.get(key))) return false
    // The copy omits the parsed fields of a mark.
    const value = key !== 'deleted' && isTombstone(register) ? NO_RULES : register.value
    ofUser.set(key, { user, generation, key, stamp, value })
    return true
  }

  private write(user: string, values: Partial<Values>, explicit: Restrictions = []): void {
    const history = this.historyOf(user)
    const { generation } = history
    const entries = entriesOf(values)
    const stamp = this.stampAfter(
      entries.reduce((max, [key]) => Math.max(max, history.stamp(key)), 0),
    )
    const written = entries.map(([key, value]) => ({ user, generation, key, stamp, value }))
    this.store([...written, ...history.marksOfWrite(written, explicit, this.writer, this.wallMs())])
  }

  /** The stamp exceeds the one that it replaces, so a change takes effect although another server's clock is ahead. */
  private stampAfter(last: number): number {
    return Math.max(Math.floor(this.wallMs()), last + 1)
  }

  private rebuild(name: string, ofUser: Registers): void {
    this.registers.set(name, ofUser)
    const created = ofUser.get('created')
    if (created === undefined) {
      this.users.delete(name)
      if (ofUser.has('deleted') && [...ofUser.values()].every(isTombstone))
        this.registers.set(name, encodeRecord(this.registersOf(name)))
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

function entriesOf(values: Partial<Values>): [keyof Values, Register['value']][] {
  return Object.entries(values) as [keyof Values, Register['value']][]
}

function emptied(rules: readonly Rule[]): Partial<Values> {
  return Object.fromEntries(rules.map((rule) => [ruleKey(rule), []]))
}
