import { freeBase, portBase } from 'apogee/testing'

/**
 * Returns the first of 100 free ports. They lie above the ports of the e2e suites, and below those that systems give
 * away, because tests of other processes run beside this one.
 */
export async function basePort(): Promise<string> {
  const bases = Array.from({ length: 27 }, (_, i) =>
    portBase(30_000 + ((process.pid + i) % 27) * 100),
  )
  const free = await freeBase(undefined, bases, ({ namesrv }) =>
    Array.from({ length: 100 }, (_, i) => namesrv + i),
  )
  return String(free.namesrv)
}
