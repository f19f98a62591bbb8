import { deepEqual, equal, match } from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { ApogeeProcess, testFolder } from '../../testing/apogee-process.ts'
import { runCli } from '../../testing/run-cli.ts'
import type { DoctorJson } from './doctor.ts'

const PROXIED = ['--port', '0', '--set', 'remotingListenPort=0']

/** Returns the addresses of a process that is a NameServer, a broker and a proxy. */
async function start(t: TestContext): Promise<Record<'nameserver' | 'broker' | 'proxy', string>> {
  const words = ['start', '--store', testFolder(t), '--namesrv-port', '0', ...PROXIED]
  const { ports } = await ApogeeProcess.serve(t, [...words, '--set', 'grpcServerPort=-1'])
  return {
    nameserver: `127.0.0.1:${ports.namesrv}`,
    broker: `127.0.0.1:${ports.broker}`,
    proxy: `127.0.0.1:${ports.grpcSecond}`,
  }
}

async function apogee(...words: string[]): Promise<void> {
  const { code, err } = await runCli(words, { environment: { APOGEE_YES: '1' } })
  equal(code, 0, err)
}

async function examine(address: string): Promise<DoctorJson['checks']> {
  const { code, out } = await runCli(['doctor', '-n', address, '-o', 'json', '--timeout', '30s'])
  const { checks, ok } = JSON.parse(out) as DoctorJson
  equal(code, ok ? 0 : 1)
  return checks
}

async function finding(address: string): Promise<string> {
  const own = (await examine(address)).filter(({ id }) => id === 'proxy-address')
  return own.map(({ hint = '', message, status }) => `${status}: ${message}; ${hint}`).join('\n')
}

test('doctor recognizes a proxy, and other administrative commands ask for a NameServer', async (t) => {
  const { nameserver, proxy } = await start(t)
  const checks = await examine(proxy)
  deepEqual(
    checks.map(({ id, status }) => `${status} ${id}`),
    ['ok proxy-address', 'skipped cluster'],
  )
  equal(checks[0]!.message, `is a proxy that advertises ${proxy}, and is reachable there`)
  equal(await finding(nameserver), '')

  await apogee('topic', 'create', 'orders', '-n', nameserver)
  const commands = [
    'topic list',
    'topic create other',
    'topic describe orders',
    'topic stats orders',
    'group list',
    'cluster list',
    'user list',
    'admin topicList',
    'admin clusterList',
    `broker status -b ${proxy}`,
  ]
  for (const command of commands) {
    const { code, err } = await runCli([...command.split(' '), '-n', proxy])
    match(
      `${command}: ${code} ${err}`,
      /: 1 .*is a proxy.*NameServer.*ADMIN_NOT_SUPPORTED.*\n.*set -n to a NameServer/,
    )
  }
})

test('a wrong remotingAccessAddr is a problem at the proxy, and a warning at the NameServer', async (t) => {
  const { broker, nameserver, proxy } = await start(t)
  const words = ['proxy', '-n', nameserver, ...PROXIED, '--set', 'remotingAccessAddr=localhost']
  const other = await ApogeeProcess.serve(t, words)
  const otherPort = other.ports.grpcSecond
  const advertise = (address: string): Promise<void> =>
    apogee('broker', 'set-config', 'remotingAccessAddr', address, '-b', broker, '-n', nameserver)
  const cases: [string, string][] = [
    [nameserver, 'which belongs to a server that is not a proxy'],
    [broker, "which is a broker's own port"],
    [`127.0.0.1:${otherPort}`, `where a proxy responds that advertises localhost:${otherPort}`],
  ]
  for (const [address, text] of cases) {
    await advertise(address)
    match(await finding(proxy), new RegExp(`^problem: .*${address}, ${text}; .*remotingAccessAddr`))
    match(await finding(nameserver), new RegExp(`^warning: advertises ${address} .*${text}`))
  }
  other.kill('SIGKILL')
  await other.ended
  match(await finding(proxy), /^problem: .*cannot reach.*; .*remotingAccessAddr/)
  match(await finding(nameserver), /^warning: .*cannot reach.*where the clients run/)
  await advertise(proxy)
  for (const address of [proxy, nameserver]) match(await finding(address), /^ok: /)
  await advertise('127.0.0.1')
  match(await finding(proxy), /^ok: /)
  match(await finding(nameserver), /^skipped: /)
})
