// Runs every operation in its own scope, and adds the brokers that it missed to its result or error.
import { AdminError, type Problem } from '../admin-error.ts'
import type { AdminTransport } from '../transport/admin-transport.ts'
import type { OperationScope } from '../transport/operation-scope.ts'

/** Operations that are complete although a broker is down: any one broker can serve them, or they follow a failover. */
const TOLERANT =
  /^(?:(?:raft|retirement|maintenance|standby|divergences|groupDivergences)\.\w+|users\.(?:list|get|rules|rulesOf|export)|access\.(?:check|may)|messages\.placeFor|deadLetters\.resolve)$/

/**
 * Intercepts every method of an Admin's resources. Each call runs on a new Admin, which `create` returns for a scoped
 * transport, so an operations class cannot keep state between calls.
 */
export function reportMissed(
  admin: { readonly transport: AdminTransport },
  create: (transport: AdminTransport) => object,
): void {
  for (const [resource, operations] of Object.entries(admin)) {
    if (resource === 'transport') continue
    const get = (methods: object, key: string | symbol): unknown => {
      const method: unknown = Reflect.get(methods, key, operations)
      if (typeof method !== 'function' || key in Object.prototype) return method
      return (...args: unknown[]): unknown => {
        const scoped = admin.transport.scoped()
        const result: unknown = method.apply(Reflect.get(create(scoped), resource), args)
        if (TOLERANT.test(`${resource}.${String(key)}`)) scoped.scope.detach()
        else if (result instanceof Promise) return reported(scoped.scope, result)
        else if (Symbol.asyncIterator in Object(result))
          Reflect.defineProperty(result as object, 'problems', { get: () => scoped.scope.problems })
        return result
      }
    }
    const methods = Object.create(Reflect.getPrototypeOf(operations)) as object
    Object.setPrototypeOf(operations, new Proxy(methods, { get }))
  }
}

/** Adds the problems of a scope to the outcome of its work. In a result without `problems`, they are not enumerable. */
export async function reported<T>(scope: OperationScope, work: Promise<T>): Promise<T> {
  try {
    const result: T & { problems?: readonly Problem[] } = (await work) as T & {}
    if (scope.problems.length === 0 || typeof result !== 'object' || result === null) return result
    const value = merged(result.problems, scope.problems)
    // The result may be a shared constant.
    if (Object.keys(result).includes('problems')) return { ...result, problems: value }
    return Object.defineProperty(result, 'problems', { value, configurable: true })
  } catch (error) {
    throw qualified(error, scope.problems)
  } finally {
    scope.detach()
  }
}

/** Appends the problems that `known` does not report yet, and drops duplicates. */
export function merged(known: readonly Problem[] = [], missed: readonly Problem[] = []): Problem[] {
  const isNew = ({ message, target }: Problem): boolean =>
    !known.some((one) => one.target === target || one.message.includes(message))
  const distinct = new Map(known.map((one) => [`${one.target} ${one.message}`, one]))
  return [...distinct.values(), ...missed.filter(isNew)]
}

/** "Not found" is not certain while a broker is missing. The error keeps its code, which callers match. */
export function qualified(error: unknown, problems: readonly Problem[]): unknown {
  if (!(error instanceof AdminError) || !/_NOT_(?:FOUND|ONLINE)$/.test(error.code)) return error
  if (problems.length === 0 || error.problems.length > 0) return error
  const reasons = problems.map(({ message }) => message).join('; ')
  return Object.assign(error, {
    problems,
    message: `${error.message} (incomplete: ${reasons})`,
    retriable: problems.some(({ retriable }) => retriable),
    hint: '`apogee doctor` shows the state of the brokers',
  })
}
