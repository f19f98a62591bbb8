import type { Problem } from '../admin-error.ts'

/** Collects the brokers that one operation, command or console call needed and did not hear from. */
export class OperationScope {
  /** The brokers that any NameServer knows. Nested operations share it, so that they do not each wait for a hung one. */
  readonly cache: { known?: { clusters: Promise<Map<string, string>>; untilMs: number } }
  private parent: OperationScope | null
  private readonly down = new Map<string, Problem>()
  private readonly missed = new Map<string, Problem>()

  constructor(parent: OperationScope | null) {
    this.parent = parent
    this.cache = parent?.cache ?? {}
  }

  get problems(): Problem[] {
    return [...this.missed.values()]
  }

  /** The members that are down, but without which the operation could succeed. */
  get downMembers(): Problem[] {
    return [...this.down.values()].filter(({ target }) => !this.missed.has(target))
  }

  addDown(...members: readonly Problem[]): void {
    for (const member of members) this.down.set(member.target, member)
    this.parent?.addDown(...members)
  }

  /** Keeps one problem for each target, here and in the enclosing scopes. */
  add(...problems: readonly Problem[]): void {
    for (const problem of problems) this.missed.set(problem.target, problem)
    this.parent?.add(...problems)
  }

  /** Returns the problems and forgets them. */
  take(): Problem[] {
    const { problems } = this
    this.missed.clear()
    return problems
  }

  /** Stops reporting to the enclosing scope. */
  detach(): void {
    this.parent = null
  }
}
