import type { Env, Timer } from '@apogee/env'
import type { RemoteCalls } from './remote-calls.ts'

const INTERVAL_MS = 1_000

interface ReconnectorDeps {
  env: Pick<Env, 'clock'>
  remote: RemoteCalls
  /** Returns the addresses of the servers that should be connected, whether they are or not. */
  wanted: () => readonly string[]
}

/**
 * Tries to connect to servers that are down. While other brokers are available, no request goes to a broker that is
 * down, so nothing else would notice that it is back.
 */
export class Reconnector {
  private readonly deps: ReconnectorDeps
  private timer: Timer

  constructor(deps: ReconnectorDeps) {
    this.deps = deps
    this.timer = this.arm()
  }

  close(): void {
    this.timer.cancel()
  }

  private arm(): Timer {
    const { env, remote, wanted } = this.deps
    return env.clock.after(INTERVAL_MS, () => {
      this.timer = this.arm()
      if (!remote.hasDown) return
      for (const address of wanted()) if (remote.isDown(address)) remote.open(address)
    })
  }
}
