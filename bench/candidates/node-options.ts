/** Sets variables for the processes that `start` starts. The harness passes this process's environment to them. */
export async function withEnvironment<T>(
  variables: Readonly<Record<string, string>>,
  start: () => Promise<T>,
): Promise<T> {
  const before = Object.keys(variables).map((name) => [name, process.env[name] ?? ''])
  Object.assign(process.env, variables)
  try {
    return await start()
  } finally {
    Object.assign(process.env, Object.fromEntries(before))
  }
}

/** Adds flags to the Node.js processes that `start` starts. */
export function withNodeOptions<T>(flags: string, start: () => Promise<T>): Promise<T> {
  return withEnvironment({ NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} ${flags}` }, start)
}
