import { type AddressInfo, createServer, isIP } from 'node:net'
import { ClusterError } from './cluster-error.ts'
import { type PortBase, portBase } from './cluster-plan.ts'
import { LOOPBACK } from './node-folders.ts'

const PORT_MAX = 65_535
const HOST_NAME = /^[a-z][\w.-]*$/i

/** Checks that nodes can listen on the address of `--host`. Rejects with CLUSTER_OPTION_INVALID. */
export async function checkHost(host: string): Promise<void> {
  const isWellFormed = isIP(host) !== 0 || HOST_NAME.test(host)
  const cause = isWellFormed ? await tryListen(0, host) : undefined
  if (typeof cause === 'number') return
  const reason = isWellFormed
    ? 'not an address of this machine'
    : 'not an IP address or a host name'
  throw new ClusterError('CLUSTER_OPTION_INVALID', `--host ${JSON.stringify(host)}: ${reason}`, {
    cause,
    hint: '--host 0.0.0.0 listens on all interfaces, and --set brokerIP1=NAME tells clients where to connect',
  })
}

/**
 * Returns the first base whose ports are all free, on `host` and on loopback, where the HTTP ports listen. When the user
 * gave a port, tries only this one. Rejects with CLUSTER_PORT_IN_USE, CLUSTER_OPTION_INVALID.
 */
export async function freeBase(
  asked: number | undefined,
  usual: readonly PortBase[],
  portsAt: (base: PortBase) => readonly number[],
  host: string = LOOPBACK,
): Promise<PortBase> {
  const taken: number[] = []
  for (const base of asked === undefined ? usual : [portBase(asked)]) {
    const ports = portsAt(base)
    if (ports.some((port) => port < 1 || port > PORT_MAX)) {
      const text = `--base-port ${asked}: ports must be 1 to ${PORT_MAX}, and the last port would be ${Math.max(...ports)}`
      throw new ClusterError('CLUSTER_OPTION_INVALID', text)
    }
    const found = await firstTaken(ports, host)
    if (found === null) return base
    taken.push(found)
  }
  throw new ClusterError('CLUSTER_PORT_IN_USE', `ports already in use: ${taken.join(', ')}`, {
    hint:
      asked === undefined
        ? 'choose another range with --base-port'
        : 'omit --base-port to select free ports automatically',
  })
}

/** Returns the first port that is in use on `host` or on loopback; null when all are free. */
export async function firstTaken(ports: readonly number[], host: string): Promise<number | null> {
  for (const address of new Set([host, LOOPBACK])) {
    for (const port of ports) if ((await freePort(port, address)) === null) return port
  }
  return null
}

/** Resolves to the port if it is free, to any free port for 0, and otherwise to null. */
export async function freePort(port: number, host: string): Promise<number | null> {
  const result = await tryListen(port, host)
  return typeof result === 'number' ? result : null
}

/** Listens on a port for a moment. Resolves to the port that was opened, or to the error. */
function tryListen(port: number, host: string): Promise<Error | number> {
  return new Promise((resolve) => {
    const server = createServer()
    server.once('error', resolve)
    server.listen({ port, host, exclusive: true }, () => {
      const opened = (server.address() as AddressInfo).port
      server.close(() => resolve(opened))
    })
  })
}
