// Starts a broker with `npx apogee start` on free ports, and ends it as Ctrl-C does.
import { doesNotMatch, equal, match } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { RunningProcess, temporaryFolder } from '../harness/processes.ts'
import { type NodeVersion, nodeEnvironment } from './tools.ts'

const START_LIMIT_MS = 60_000
/** Matches log lines of errors. A broker can end normally although its store has reported an error. */
const ERROR_LINE = /"level":"error"/
const FREE_PORTS = ['--port', '0', '--namesrv-port', '0', '--http-port', '0']

interface InstalledServer extends AsyncDisposable {
  /** Address of its NameServer, as `host:port`. */
  readonly nameserver: string
  /** The origin of its HTTP port. */
  readonly http: string
}

/** Starts an installed broker. Disposing it stops the broker, and fails when the shutdown has reported an error. */
export async function startInstalled(
  version: NodeVersion,
  folder: string,
  store: string = join(temporaryFolder('store'), 'store'),
): Promise<InstalledServer> {
  const run = temporaryFolder('run')
  const portsFile = join(run, 'ports.json')
  const logFile = join(run, 'log')
  const server = new RunningProcess({
    name: `apogee on Node ${version}`,
    command: 'npx',
    args: ['apogee', 'start', ...FREE_PORTS, '--store', store, '--ports-file', portsFile],
    cwd: folder,
    env: await nodeEnvironment(version),
    logFile,
    hasGroup: true,
  })
  // The broker writes the file with its ports before this line.
  await server.waitForLine(/boot success/, START_LIMIT_MS)
  const { http, namesrv } = JSON.parse(readFileSync(portsFile, 'utf8')) as Record<string, number>
  return {
    nameserver: `127.0.0.1:${namesrv}`,
    http: `http://127.0.0.1:${http}`,
    async [Symbol.asyncDispose](): Promise<void> {
      const { code, signal } = await server.interrupt()
      const log = readFileSync(logFile, 'utf8')
      // npx reports the signal in one of these ways, whatever the exit code of the program is.
      equal(code === 130 || code === 0 || signal === 'SIGINT', true, log)
      match(log, /"event":"shutdown_finished","clean":true/)
      doesNotMatch(log, ERROR_LINE)
    },
  }
}
