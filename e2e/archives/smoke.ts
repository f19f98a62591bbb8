// Uses an unpacked archive as a user would. Run it on the archive's own Node.js: `TOP/node/bin/node smoke.ts TOP`.
// The release workflow runs it without this repository's dependencies, so it imports only types from the repository.
import { deepEqual, doesNotMatch, equal, match, notEqual, ok } from 'node:assert/strict'
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
} from 'node:fs'
import { type IncomingMessage, request } from 'node:http'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type * as Apogee from 'apogee'

const IS_WINDOWS = process.platform === 'win32'
const TIMEOUT_MS = 180_000
/** Names that differ only in case, and names that Windows does not allow for files. */
const TOPICS = ['orders', 'Orders', 'CON', 'a|b%c']
/** Enough queues that a flush runs in the disk worker. */
const QUEUES = 20
/** Above the ports of the other suites. */
const BASE_PORT = 31_000

const top = resolve(process.argv[2]!)
const { RocketMQ, startCluster } = createRequire(import.meta.url)(
  join(top, 'lib', 'apogee'),
) as typeof Apogee
const cwd = mkdtempSync(join(tmpdir(), 'apogee 测试 '))
const env = { ...process.env, PATH: '', XDG_CONFIG_HOME: cwd }
const launcher = IS_WINDOWS ? join(top, 'bin', 'apogee.cmd') : join(cwd, 'link')
const program = join(top, 'lib', 'apogee', 'bin', 'apogee.js')
const servers = new Set<ChildProcess>()

/** Runs the launcher. No argument may contain a space. */
function attempt(line: string): { status: number | null; stdout: string; stderr: string } {
  const options = { cwd, env, encoding: 'utf8', timeout: TIMEOUT_MS } as const
  if (!IS_WINDOWS) return spawnSync(launcher, line.split(' '), options)
  // Wine's cmd.exe drops a percent sign.
  if (line.includes('%')) return spawnSync(process.execPath, [program, ...line.split(' ')], options)
  return spawnSync(`"${launcher}" ${line}`, { ...options, shell: true })
}

function apogee(line: string): string {
  const { status, stderr, stdout } = attempt(line)
  equal(status, 0, `apogee ${line}\n${stdout}${stderr}`)
  return stdout
}

interface Server {
  readonly child: ChildProcess
  readonly namesrv: string
  readonly origin: string
  readonly log: () => string
}

async function start(store: string): Promise<Server> {
  const [portsFile, logFile] = [join(cwd, 'ports.json'), join(cwd, 'server.log')]
  rmSync(portsFile, { force: true })
  const ports = ['--port', '--namesrv-port', '--http-port'].flatMap((flag) => [flag, '0'])
  const args = [
    'start',
    ...ports,
    '--set',
    'grpcServerPort=0',
    '--store',
    store,
    '--ports-file',
    portsFile,
  ]
  // Killing cmd.exe would leave the server running.
  const [command, ...first] = IS_WINDOWS ? [process.execPath, program] : [launcher]
  const output = openSync(logFile, 'w')
  const child = spawn(command, [...first, ...args], { cwd, env, stdio: ['ignore', output, output] })
  closeSync(output)
  servers.add(child)
  const log = (): string => readFileSync(logFile, 'utf8')
  for (const endMs = Date.now() + TIMEOUT_MS; !existsSync(portsFile); await sleep(50))
    ok(child.exitCode === null && Date.now() < endMs, log())
  const { http, namesrv } = JSON.parse(readFileSync(portsFile, 'utf8')) as Record<string, number>
  return { child, namesrv: `127.0.0.1:${namesrv}`, origin: `http://127.0.0.1:${http}`, log }
}

async function kill({ child, log }: Server): Promise<void> {
  doesNotMatch(log(), /"level":"error"/)
  child.kill('SIGKILL')
  await once(child, 'exit')
}

/** `fetch` sets a socket option that Wine lacks. */
async function page(url: string, body?: string): Promise<string> {
  const method = body === undefined ? 'GET' : 'POST'
  const headers = { 'content-type': 'application/json' }
  const [response] = await once(
    request(url, { method, headers, agent: false }).end(body),
    'response',
  )
  return await text(response as IncomingMessage)
}

async function sendToAll(nameservers: string | readonly string[]): Promise<void> {
  const mq = new RocketMQ({ nameservers: [nameservers].flat(), requestTimeoutMs: TIMEOUT_MS })
  const producer = await mq.producer({ group: 'smoke' })
  for (const topic of TOPICS) await producer.send({ topic, body: `to ${topic}` })
  await mq.close()
}

function checkMessages({ namesrv }: Server): void {
  for (const topic of TOPICS) {
    equal(
      apogee(`tail -n ${namesrv} ${topic} --from first --no-follow --format {{body}}`),
      `to ${topic}\n`,
    )
  }
}

async function server(): Promise<void> {
  // The path exceeds the MAX_PATH limit of Windows.
  const store = join('s'.repeat(150), 't'.repeat(150))
  const first = await start(store)
  await sendToAll(first.namesrv)
  const { size } = statSync(join(cwd, store, 'commitlog', '0'.repeat(20)))
  if (IS_WINDOWS) ok(size <= 64 * 2 ** 20, `a commit log file has ${size} bytes`)
  match(
    attempt(`start --port 0 --namesrv-port 0 --http-port 0 --store ${store}`).stdout,
    /STORE_LOCKED/,
  )
  match(await page(`${first.origin}/console/`), /<html/)
  match(await page(`${first.origin}/api/topics.list`, '{}'), /"Orders"/)
  equal(first.log().match(/windows_not_for_production/g)?.length ?? 0, IS_WINDOWS ? 1 : 0)
  await kill(first)

  const second = await start(store)
  checkMessages(second)
  apogee(`backup -n ${second.namesrv} -b broker-a --to backup`)
  await kill(second)
  apogee('restore backup --store restored')
  apogee('store check restored')
  const restored = await start('restored')
  checkMessages(restored)
  await kill(restored)
}

function raftGroup(): void {
  try {
    const started = apogee(`cluster start --mode raft --base-port ${BASE_PORT} --detach`)
    equal(started.match(/windows_not_for_production/g)?.length ?? 0, IS_WINDOWS ? 1 : 0)
    const options = `-n 127.0.0.1:${BASE_PORT} --timeout 60s`
    apogee(`topic create orders -r ${QUEUES} -w ${QUEUES} ${options}`)
    apogee(`send orders before --count ${QUEUES} ${options}`)
    apogee('cluster kill leader')
    match(attempt('cluster status').stdout, /killed/)
    apogee(`send orders after ${options}`)
    const bodies = apogee(`tail orders --from first --no-follow --format {{body}} ${options}`)
    deepEqual([bodies.match(/before/g)?.length, bodies.includes('after')], [QUEUES, true])
    apogee('cluster start --detach')
  } finally {
    apogee('cluster stop')
  }
  const logs = readdirSync(join(cwd, 'cluster'), { recursive: true, encoding: 'utf8' }).filter(
    (path) => /(?:broker|namesrv)\.log$/.test(path),
  )
  equal(logs.length > 3, true)
  for (const log of logs)
    match(readFileSync(join(cwd, 'cluster', log), 'utf8'), /"shutdown_finished","clean":true/)
}

async function embedded(): Promise<void> {
  for (const store of ['memory', 'temporary'] as const) {
    const cluster = await startCluster({ store, topics: TOPICS })
    await sendToAll(cluster.nameservers)
    await cluster.brokers[0]!.kill()
    await cluster.brokers[0]!.restart()
    for (const topic of TOPICS) equal((await cluster.messages(topic)).length, 1)
    await cluster.close()
  }
}

try {
  if (!IS_WINDOWS) symlinkSync(join(top, 'bin', 'apogee'), launcher)
  match(apogee('--version'), /^\d+\.\d+\.\d+/)
  notEqual(attempt('no-such-command').status, 0)
  const steps: (() => Promise<void> | void)[] = [server, raftGroup, embedded]
  for (const step of steps) {
    await step()
    console.log(`passed: ${step.name}`)
  }
  rmSync(cwd, { recursive: true, maxRetries: 10 })
} finally {
  for (const child of servers) child.kill('SIGKILL')
}
