/** Adds flags to the Node.js processes that `start` starts. The harness passes this process's environment to them. */
export async function withNodeOptions<T>(flags: string, start: () => Promise<T>): Promise<T> {
  const before = process.env['NODE_OPTIONS'] ?? ''
  process.env['NODE_OPTIONS'] = `${before} ${flags}`
  try {
    return await start()
  } finally {
    process.env['NODE_OPTIONS'] = before
  }
}
