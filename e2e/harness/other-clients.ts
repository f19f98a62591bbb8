// Starts the unmodified Go and ali-ons clients, and Apogee's client, each in its own process.
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { aliOnsProgram, goProgram } from './builds.ts'
import { ClientProgram, type CommandArguments } from './client-program.ts'
import { RunningProcess } from './processes.ts'

const OUR_PROGRAM = fileURLToPath(new URL('../client/program.ts', import.meta.url))
const READY_TIMEOUT_MS = 60_000

async function startProgram(
  name: string,
  command: string,
  args: readonly string[],
  dir: string,
  defaults: CommandArguments,
): Promise<ClientProgram> {
  const logFile = join(dir, name, 'client.out')
  const running = new RunningProcess({ name, command, args, logFile })
  await running.waitForLine(/"ready":true/, READY_TIMEOUT_MS)
  return new ClientProgram(running, defaults)
}

/**
 * Starts the Go client (rocketmq-client-go/v2). It cannot ask a NameServer for brokers, so it needs the address of a
 * broker to create topics.
 */
export async function startGoClient(
  namesrvAddr: string,
  brokerAddr: string,
  dir: string,
): Promise<ClientProgram> {
  const defaults = { namesrv: namesrvAddr, broker: brokerAddr }
  return await startProgram('go-client', await goProgram(), [], dir, defaults)
}

/** Starts ali-ons with the Node that runs this suite. */
export async function startAliOnsClient(namesrvAddr: string, dir: string): Promise<ClientProgram> {
  const args = [await aliOnsProgram()]
  return await startProgram('ali-ons-client', process.execPath, args, dir, { namesrv: namesrvAddr })
}

/** Starts Apogee's client with the Node that runs this suite. */
export async function startApogeeClient(
  namesrvAddr: string,
  dir: string,
  name = 'apogee-client',
): Promise<ClientProgram> {
  return await startProgram(name, process.execPath, [OUR_PROGRAM], dir, { namesrv: namesrvAddr })
}

/** Starts Apogee's client after the words of another command, for example one that enters a network namespace. */
export async function startApogeeClientIn(
  command: readonly string[],
  namesrvAddr: string,
  dir: string,
): Promise<ClientProgram> {
  const [first = '', ...rest] = command
  const args = [...rest, process.execPath, OUR_PROGRAM]
  return await startProgram('client-inside', first, args, dir, { namesrv: namesrvAddr })
}
