import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { startAddressServer } from '../testing/address-server.ts'
import { ApogeeProcess, testFolder } from '../testing/apogee-process.ts'
import { runCli } from '../testing/run-cli.ts'

const WAIT_MS = 60_000

async function startNameServer(t: TestContext): Promise<[ApogeeProcess, string]> {
  const run = await ApogeeProcess.serve(t, ['namesrv', '--port', '0'])
  return [run, `127.0.0.1:${run.ports.namesrv}`]
}

async function untilMatch(read: () => Promise<string>, pattern: RegExp): Promise<void> {
  const endMs = performance.now() + WAIT_MS
  while (!pattern.test(await read()) && performance.now() < endMs) await sleep(100)
  match(await read(), pattern)
}

async function readiness({ ports }: ApogeeProcess): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${ports.http}/readyz`)
  return `${response.status} ${await response.text()}`
}

async function consoleTopics({ ports }: ApogeeProcess): Promise<string> {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' }
  return (await fetch(`http://127.0.0.1:${ports.http}/api/topics.list`, request)).text()
}

test('servers start without a list, become ready with one, and follow it; tools use the same URL', async (t) => {
  const server = await startAddressServer(t, '<html>')
  const folder = testFolder(t)
  const conf = join(folder, 'broker.conf')
  const lookup = `fetchNamesrvAddrByAddressServer=true\nrmqAddressServerDomain=${server.domain}\n`
  writeFileSync(conf, `${lookup}fetchNamesrvAddrInterval=100\ngrpcServerPort=-1\n`)
  const [[oldRun, oldAddress], [, newAddress], broker, web, proxy] = await Promise.all([
    startNameServer(t),
    startNameServer(t),
    ApogeeProcess.serve(t, ['broker', '-c', conf, '--port', '0', '--store', join(folder, 'store')]),
    ApogeeProcess.serve(t, ['console', '-n', server.url]),
    ApogeeProcess.serve(t, [
      'proxy',
      '-n',
      server.url,
      '--port',
      '0',
      '--set',
      'remotingListenPort=0',
    ]),
  ])
  const servers = [broker, web, proxy]
  for (const run of servers) match(await readiness(run), /^503 .*has no NameServers yet/)
  match(await consoleTopics(web), /CONSOLE_STARTING/)

  server.response = oldAddress
  for (const run of servers) await untilMatch(() => readiness(run), /^200/)
  const environment = { XDG_CONFIG_HOME: folder, APOGEE_YES: '1' }
  const apogee = async (...words: string[]): Promise<string> => {
    const { code, err, out } = await runCli(words, { environment })
    return `${code} ${out}${err}`
  }
  match(await apogee('context', 'add', 'site', '-n', server.url), /^0 /)
  match(await apogee('topic', 'create', 'orders'), /^0 /)
  for (const run of servers) match(await consoleTopics(run), /"orders"/)

  // A typing error: this is not a NameServer's port.
  server.response = `127.0.0.1:${broker.ports.broker}`
  for (const run of servers) await run.event('name_servers_unusable')
  match(await apogee('send', 'orders', 'kept', '-n', oldAddress), /^0 /)
  for (const run of servers) match(await consoleTopics(run), /"orders"/)

  server.response = newAddress
  await broker.event('name_server_dropped', 2)
  oldRun.kill('SIGKILL')
  await untilMatch(() => apogee('send', 'orders', 'hello'), /^0 /)
  match(await apogee('admin', 'topicList', '-n', server.url), /^0 .*orders/s)
  match(await apogee('doctor'), new RegExp(`ok +${newAddress}: responds`))
  for (const run of servers) await run.event('name_servers_fetched', 3)
  // The first connection loads the proxy's code, which can outlast a send on a busy machine.
  const proxyAddress = `127.0.0.1:${proxy.ports.grpcSecond}`
  await untilMatch(() => apogee('send', 'orders', 'relayed', '-n', proxyAddress), /^0 /)
  for (const run of servers) await untilMatch(() => consoleTopics(run), /"orders"/)

  match(
    await apogee('broker', 'set-config', 'fileReservedTime', '48', '-c', 'DefaultCluster'),
    /^0 /,
  )
  doesNotMatch(readFileSync(conf, 'utf8'), /^namesrvAddr/m)
  deepEqual(new Set(server.paths), new Set(['/rocketmq/nsaddr']))
  for (const run of servers) run.kill('SIGTERM')
  for (const run of servers) equal(await run.ended, 0)
})

test('a tool reports an address server that fails', async (t) => {
  const { url } = await startAddressServer(t, (response) => response.writeHead(404).end())
  const listed = await runCli(['topic', 'list', '-n', url])
  equal(listed.code, 4)
  match(listed.err, /cannot fetch the NameServers from .*status is 404.*NAMESRV_LOOKUP_FAILED/)
  const examined = await runCli(['doctor', '-n', url])
  equal(examined.code, 1)
  match(examined.out, /^problem .*status is 404/)
})
