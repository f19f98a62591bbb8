// The parts of which the plan of an apply consists.
import { AdminError, type AdminErrorCode } from '../../admin-error.ts'
import type { Problem } from '../../operations/answers.ts'

/** One line of a preview. `leave` is for something that the cluster has and the file lacks. */
export interface Change {
  readonly action: 'create' | 'change' | 'leave'
  readonly kind: 'topic' | 'group' | 'orderConf' | 'user'
  readonly name: string
  /** Empty for the order configuration, which NameServers keep. */
  readonly brokers: readonly string[]
  readonly details: string
  /** The password of a new user, if it was generated. */
  readonly password?: string
}

/** Changes that are sent together. */
export interface Step {
  /** The broker, user or topic that an error names. */
  readonly target: string
  readonly changes: readonly Change[]
  /** A change of a user adds the servers that it has missed to `missed`; they do not stop the plan. */
  send(missed: Problem[]): Promise<void>
}

export interface Plan {
  readonly steps: readonly Step[]
  readonly left: readonly Change[]
  /** Sentences about the messages that the changes hide, or that retention deletes earlier than they specify. */
  readonly losses: readonly string[]
  /** Returns the topics whose sharding keys the steps remap. */
  remaps?(): Promise<string[]>
}

/** Merges equal changes of several brokers into one line. */
export function merged(changes: readonly Change[]): Change[] {
  const keyOf = ({ action, details, kind, name }: Change): string =>
    JSON.stringify([kind, name, action, details])
  return [...Map.groupBy(changes, keyOf).values()].map((same) => {
    return { ...same[0]!, brokers: [...new Set(same.flatMap(({ brokers }) => brokers))] }
  })
}

/** Returns the names of `present` that `wanted` lacks. */
export function lacking(
  present: ReadonlyMap<string, unknown>,
  wanted: ReadonlyMap<string, unknown>,
): string[] {
  return [...present.keys()].filter((name) => !wanted.has(name))
}

/** Fails a step that has reached only some of its servers. */
export function throwFirst([problem]: readonly Problem[]): void {
  if (problem === undefined) return
  const { code, message, retriable, target } = problem
  throw new AdminError(code as AdminErrorCode, `${target}: ${message}`, { retriable })
}
