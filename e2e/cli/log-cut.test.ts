import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { ApogeeProcess, RawClient, runToEnd, testFolder } from 'apogee/testing'

const SMALL = [
  'mappedFileSizeCommitLog=1048576',
  'messageIndexEnable=false',
  'haMetadataIntervalMs=100',
].flatMap((setting) => ['--set', setting])

/** Waits until the broker has exactly the messages `wanted`. */
async function has(client: RawClient, run: ApogeeProcess, wanted: string[]): Promise<void> {
  const all = (): Promise<string[]> => client.pullAll(`127.0.0.1:${run.ports.broker}`, 'orders')
  const endMs = performance.now() + 60_000
  while ((await all()).join() !== wanted.join() && performance.now() < endMs) await sleep(20)
  deepEqual(await all(), wanted)
}

test('a slave whose side an operator gives up starts anew in its process: same ports, same configuration, told in the log', async (t) => {
  const folder = testFolder(t)
  const client = new RawClient()
  t.after(() => client.close())
  const namesrv = await ApogeeProcess.serve(t, ['namesrv', '--port', '0'])
  const common = ['-n', `127.0.0.1:${namesrv.ports.namesrv}`, '--port', '0']
  const store = join(folder, 'master')
  const startMaster = (): Promise<ApogeeProcess> =>
    ApogeeProcess.serve(t, ['broker', ...common, ...SMALL, '--store', store])
  const conf = join(folder, 'slave.conf')
  writeFileSync(conf, 'brokerRole = SLAVE\nbrokerId = 1\nfileReservedTime = 48\n')
  const slaveFlags = ['-c', conf, ...common, ...SMALL, '--store', join(folder, 'slave')]

  let master = await startMaster()
  const slave = await ApogeeProcess.serve(t, ['broker', ...slaveFlags])
  // With --port 0, the VIP port is not the main port - 2, so the restart must not need that one. It may already be in use.
  const neighbor = createServer().on('error', () => {})
  neighbor.listen(slave.ports.broker! - 2, '127.0.0.1')
  t.after(() => neighbor.close())
  const send = (body: string): Promise<unknown> =>
    client.send(`127.0.0.1:${master.ports.broker}`, 'orders', body)
  await send('kept')
  await has(client, slave, ['kept'])
  master.kill('SIGTERM')
  equal(await master.ended, 0)
  cpSync(store, join(folder, 'aside'), { recursive: true })
  master = await startMaster()
  await send('lost')
  await has(client, slave, ['kept', 'lost'])
  master.kill('SIGKILL')
  await master.ended
  rmSync(store, { recursive: true })
  cpSync(join(folder, 'aside'), store, { recursive: true })

  // A master without a NameServer does not find its slave, and takes other messages.
  master = await ApogeeProcess.serve(t, ['broker', '--port', '0', ...SMALL, '--store', store])
  await send('new')
  master.kill('SIGTERM')
  await master.ended
  master = await startMaster()
  await slave.event('ha_logs_diverged')
  const where = ['-n', `127.0.0.1:${namesrv.ports.namesrv}`]
  const doctor = await runToEnd(['doctor', ...where])
  equal(doctor.code, 1)
  match(doctor.text, /resolve-divergence/)
  const keep = ['-b', 'broker-a', '--keep', 'master', '--yes']
  const resolved = await runToEnd(['broker', 'resolve-divergence', ...keep, ...where])
  match(resolved.text, /only slave 1 has 1 message .*\n.*agree again/)
  const { port } = await slave.event('broker_restarted')
  equal(port, slave.ports.broker)
  await has(client, slave, ['kept', 'new'])
  equal(readdirSync(join(folder, 'slave', 'diverged')).length, 1)
  ok((await fetch(`http://127.0.0.1:${slave.ports.http}/readyz`)).ok)

  writeFileSync(conf, 'brokerRole = SLAVE\nbrokerId = 1\nfileReservedTime = 12\n')
  slave.kill('SIGHUP')
  deepEqual((await slave.event('config_reloaded'))['changes'], { fileReservedTime: '12' })
  slave.kill('SIGTERM')
  equal(await slave.ended, 0)
  equal(slave.events('shutdown_finished')[0]!['clean'], true)
})
