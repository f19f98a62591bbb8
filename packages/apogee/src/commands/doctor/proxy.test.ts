import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { ApogeeProcess, testFolder } from '../../testing/apogee-process.ts'
import { runCli } from '../../testing/run-cli.ts'
import type { DoctorJson } from './doctor.ts'

test('doctor and other commands with a proxy', async (t) => {
  const ports = ['--port', '0', '--namesrv-port', '0', '--set', 'grpcServerPort=-1']
  const proxied = ['--set', 'remotingListenPort=0']
  const server = await ApogeeProcess.serve(t, [
    'start',
    '--store',
    testFolder(t),
    ...ports,
    ...proxied,
  ])
  const [nameserver, broker, proxy] = [
    server.ports.namesrv,
    server.ports.broker,
    server.ports.grpcSecond,
  ].map((port) => `127.0.0.1:${port}`) as [string, string, string]
  const named = [...proxied, '--set', 'remotingAccessAddr=localhost']
  const other = await ApogeeProcess.serve(t, ['proxy', '-n', nameserver, '--port', '0', ...named])
  const otherProxy = `127.0.0.1:${other.ports.grpcSecond}`
  const apogee = async (...words: string[]): Promise<void> => {
    const { code, err } = await runCli([...words, '-n', nameserver], {
      environment: { APOGEE_YES: '1' },
    })
    equal(code, 0, err)
  }
  const advertise = (address: string): Promise<void> =>
    apogee('broker', 'set-config', 'remotingAccessAddr', address, '-b', broker)
  const examine = async (address: string): Promise<DoctorJson['checks']> => {
    const { code, out } = await runCli(['doctor', '-n', address, '-o', 'json', '--timeout', '30s'])
    const { checks, ok } = JSON.parse(out) as DoctorJson
    equal(code, ok ? 0 : 1)
    return checks
  }
  const finding = async (address: string): Promise<string> => {
    const own = (await examine(address)).filter(({ id }) => id === 'proxy-address')
    return own.map(({ hint = '', message, status }) => `${status}: ${message}; ${hint}`).join('\n')
  }

  await t.test('a proxy is recognized, and gets no other checks', async () => {
    const checks = await examine(proxy)
    deepEqual(
      checks.map(({ id, status }) => `${status} ${id}`),
      ['ok proxy-address', 'skipped cluster'],
    )
    equal(checks[0]!.message, `is a proxy that advertises ${proxy}, and is reachable there`)
    equal(await finding(nameserver), '')
  })

  await t.test('administrative commands ask for a NameServer', async () => {
    await apogee('topic', 'create', 'orders')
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

  await t.test(
    'a wrong address is a problem at the proxy, and a warning at the NameServer',
    async () => {
      const cases: [string, string][] = [
        [nameserver, 'which belongs to a server that is not a proxy'],
        [broker, "which is a broker's own port"],
        [otherProxy, `where a proxy responds that advertises localhost:${other.ports.grpcSecond}`],
      ]
      for (const [address, text] of cases) {
        await advertise(address)
        match(
          await finding(proxy),
          new RegExp(`^problem: .*${address}, ${text}; .*remotingAccessAddr`),
        )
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
    },
  )
})
