import { asPromise, type Env, type Listener } from '@apogee/env'

const START_ATTEMPTS = 3

/**
 * Finds ports of 127.0.0.1 that are free at this moment. Every broker of a Raft group has the ports of all members in
 * its configuration, so they must be known before any of the brokers listens.
 */
export async function freePorts(net: Env['net'], count: number): Promise<number[]> {
  const listeners: Listener[] = []
  const ports = await Promise.all(
    Array.from({ length: count }, () =>
      asPromise<number>((ready) => {
        const options = { host: '127.0.0.1', port: 0 }
        listeners.push(net.listen(options, (socket) => socket.destroy(), ready))
      }),
    ),
  )
  await Promise.all(listeners.map((one) => new Promise<void>((done) => one.close(done))))
  return ports
}

/** Calls `start` again if a port is in use, because a parallel test can take a free port before a broker listens on it. */
export async function retryOnTakenPort<T>(start: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await start()
    } catch (error) {
      const isPortTaken = /BIND_FAILED|EADDRINUSE/.test(String((error as { code?: unknown }).code))
      if (!isPortTaken || attempt === START_ATTEMPTS) throw error
    }
  }
}
