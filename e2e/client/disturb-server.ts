// Faults for the tests that restart servers under running clients.
import { setTimeout as sleep } from 'node:timers/promises'
import type { BrokerNode } from '../harness/broker-node.ts'
import type { Server } from '../harness/server.ts'

/** Kills, stops or pauses a server, lets it go on after `ms`, and says what it did. */
export async function disturbServer(
  server: BrokerNode | Server,
  how: 'killed' | 'restarted' | 'paused',
  ms: number,
): Promise<string> {
  if (how === 'killed') await server.kill()
  else if (how === 'restarted') await server.stop()
  else server.suspend()
  await sleep(ms)
  if (how === 'paused') server.resume()
  else await server.start()
  return `${server.name} is ${how}`
}
