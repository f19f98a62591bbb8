// Replaces node:test in the worker, because node:test cannot run a test more than once in a process.

interface Context {
  after(cleanUp: () => unknown): void
  diagnostic(text: string): void
}

export interface CollectedTest {
  readonly name: string
  run(): Promise<void>
}

export const collected: CollectedTest[] = []

export function test(name: string, body: (t: Context) => unknown): void {
  const run = async (): Promise<void> => {
    const cleanUps: (() => unknown)[] = []
    try {
      await body({ after: (cleanUp) => cleanUps.push(cleanUp), diagnostic: () => {} })
    } finally {
      for (const cleanUp of cleanUps) await cleanUp()
    }
  }
  collected.push({ name, run })
}

export function describe(_name: string, body: () => void): void {
  body()
}

/** The seed helper uses this hook only to explain a failure. */
export function afterEach(): void {}
