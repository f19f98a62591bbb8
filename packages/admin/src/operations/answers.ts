import { AdminError, type Problem, problemOf } from '../admin-error.ts'

export { type Problem, problemOf }

/** The answers of several servers. If some have failed, their results are missing, and `problems` names them. */
export interface Answers<T> {
  readonly results: readonly T[]
  readonly problems: readonly Problem[]
}

/** Largest number of requests to servers or clients at the same time. */
const PARALLEL_MAX = 16

/** Resolves to the answer, or to null if the server refuses with `noneCode`, which means "none" for some requests. */
export async function orNull<T>(answer: Promise<T>, noneCode: number): Promise<T | null> {
  try {
    return await answer
  } catch (error) {
    if (error instanceof AdminError && error.responseCode === noneCode) return null
    throw error
  }
}

/** Runs `work` for every item, PARALLEL_MAX at a time. Results are in the order of the items; the first error rejects. */
export async function inParallel<I, R>(
  items: readonly I[],
  work: (item: I, index: number) => Promise<R>,
): Promise<R[]> {
  const results = new Array<R>(items.length)
  let next = 0
  const worker = async (): Promise<void> => {
    while (next < items.length) {
      const index = next++
      results[index] = await work(items[index]!, index)
    }
  }
  const workers = Array.from({ length: Math.min(PARALLEL_MAX, items.length) }, worker)
  await Promise.all(workers)
  return results
}

/** Asks for every item. If some fail, their errors become `problems`; if all fail, the first error is thrown. */
export async function askEach<I, R>(
  items: readonly I[],
  nameOf: (item: I) => string,
  ask: (item: I) => Promise<R>,
): Promise<Answers<R>> {
  let first: { error: unknown } | null = null
  const answers = await tryEach(items, nameOf, async (item) => {
    try {
      return await ask(item)
    } catch (error) {
      first ??= { error }
      throw error
    }
  })
  const failed = first as { error: unknown } | null
  if (answers.results.length === 0 && failed !== null) throw failed.error
  return answers
}

/** Like `askEach`, but does not throw if all fail: for lists that are worth showing even then. */
export async function tryEach<I, R>(
  items: readonly I[],
  nameOf: (item: I) => string,
  ask: (item: I) => Promise<R>,
): Promise<Answers<R>> {
  const results: R[] = []
  const problems: Problem[] = []
  const outcomes = await inParallel(items, async (item) => {
    try {
      return { value: await ask(item), problem: null }
    } catch (error) {
      return { value: null, problem: problemOf(nameOf(item), error) }
    }
  })
  for (const { value, problem } of outcomes) {
    if (problem === null) results.push(value as R)
    else problems.push(problem)
  }
  return { results, problems }
}

/** `askEach` for items whose problems are named by their address. */
export function askServers<I extends { readonly address: string }, R>(
  servers: readonly I[],
  ask: (server: I) => Promise<R>,
): Promise<Answers<R>> {
  return askEach(servers, ({ address }) => address, ask)
}

export function problemsOf(...answers: readonly Answers<unknown>[]): Problem[] {
  return answers.flatMap(({ problems }) => problems)
}
