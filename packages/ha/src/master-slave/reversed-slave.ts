// The master's side of a connection on which master and slave have changed places: see TailFetcher.

import type { Env, Net, Socket } from '@apogee/env'
import { type HaCommonOptions, type HaSlaveOptions, quietLogger, reversed } from './ha-options.ts'
import { HaSlave, type HaSlaveDeps } from './ha-slave.ts'

type ReversedOptions = HaCommonOptions & Pick<HaSlaveOptions, 'connectTimeoutMs'>

/** Returns an HaSlave that uses the connection which the real slave has opened. */
export function reversedSlave(
  socket: Socket,
  options: ReversedOptions,
  deps: HaSlaveDeps,
): HaSlave {
  const { clock, disk, random } = deps.env
  const env: Env = { clock, disk, random, net: new MadeConnection(deps.env, socket) }
  return new HaSlave(slaveOptions(options), { ...deps, env, log: quietLogger(deps.log) })
}

/** A network whose `connect` returns the socket that the slave has opened already. HaSlave expects to connect by itself. */
class MadeConnection implements Net {
  readonly listen: Net['listen']
  private readonly env: Env
  private readonly socket: Socket

  constructor(env: Env, socket: Socket) {
    this.env = env
    this.socket = socket
    this.listen = (options, accept, ready) => env.net.listen(options, accept, ready)
  }

  readonly lookup: Net['lookup'] = (host, done) => this.env.net.lookup(host, done)

  readonly connect: Net['connect'] = () => {
    const { socket } = this
    this.env.clock.soon(() => socket.events.connected?.())
    return socket
  }
}

function slaveOptions(options: ReversedOptions): HaSlaveOptions {
  return {
    ...reversed(options),
    // Never waited for: TailFetcher stops the HaSlave at its first failure, and the real slave connects again by itself.
    retryMs: options.housekeepingMs,
    connectTimeoutMs: options.connectTimeoutMs,
    // TailFetcher cuts nothing: it only needs to know where the logs part.
    divergedTailMax: Number.POSITIVE_INFINITY,
    fromLastFile: false,
  }
}
