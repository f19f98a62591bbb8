import type { PolicyType, Rule } from './model.ts'

/** The values of a user's registers. A rule register is named `Custom Topic:orders`; an empty list is a removed rule. */
export interface Values {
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

export type Registers = Map<keyof Values, Register>

/** Returns the first register of a generation. */
export function deletion(user: string, generation: number): Register {
  return { user, generation, key: 'deleted', stamp: generation, value: true }
}

/** Whether the register only records history: a deletion, a removed rule or a mark. */
export function isTombstone({ key, value }: Register): boolean {
  return key === 'deleted' || (key.includes(' ') && (value as readonly Rule[]).length === 0)
}

/** Returns the value of a register as it is stored and sent. The key has the policy and the resource of rules. */
export function storedValue({ key, value }: Register): unknown {
  if (!key.includes(' ')) return value
  return (value as readonly Rule[]).map((rule) => [rule.decision, rule.actions, rule.sourceIps])
}

export function generationOf(ofUser: Registers | undefined): number {
  return ofUser?.get('deleted')?.generation ?? 0
}

/** Of two writes with one stamp, the value decides, so that all copies choose the same. */
export function supersedes(register: Register, present: Register | undefined): boolean {
  if (present === undefined) return true
  if (register.stamp !== present.stamp) return register.stamp > present.stamp
  return JSON.stringify(storedValue(register)) > JSON.stringify(storedValue(present))
}
