// Client versions fail production's messages on a rehearsal copy, while production's connections are counted.
import { deepEqual, equal } from 'node:assert/strict'
import { once } from 'node:events'
import { connect, createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { after, before, describe, test } from 'node:test'
import { apogeeCommand, startApogeeProcess } from '../harness/apogee.ts'
import { endAllProcesses, freePorts, temporaryFolder } from '../harness/processes.ts'
import { codes, RawClient } from '../harness/raw-client.ts'
import { writeConf } from '../harness/target.ts'
import { commandOf, programsOf, usesGrpc } from '../programs/clients.ts'
import { Driver, isSelected } from '../programs/driver.ts'
import { PROGRAM_CONF, type Site } from '../programs/operator.ts'
import { RUN_VERSIONS } from './run-versions.ts'
import { titleOf } from './table.ts'

const TOPIC = 'backlog'
const relays: Server[] = []
let connections = 0

/** Production advertises this port. */
async function startRelay(port: number, target: number): Promise<void> {
  const relay = createServer((socket) => {
    connections++
    pipeline(socket, connect(target, '127.0.0.1'), socket, () => socket.destroy())
  })
  relays.push(relay)
  await once(relay.listen(port, '127.0.0.1'), 'listening')
}

async function startProduction(dir: string): Promise<string> {
  const advertisedPort = (await freePorts(3)) + 2
  const own = {
    advertisedPort,
    listenPort: 0,
    grpcServerPort: -1,
    storePathRootDir: join(dir, 'store'),
  }
  const file = writeConf(dir, 'broker.conf', { ...PROGRAM_CONF, ...own })
  const { ports } = await startApogeeProcess('broker', ['-c', file], dir)
  await startRelay(advertisedPort, ports.broker!)
  await startRelay(advertisedPort - 2, ports.fast!)
  const address = `127.0.0.1:${ports.broker}`
  const client = await RawClient.connect(address)
  await client.createTopic(TOPIC, 1)
  // Only one message, because a failure in C++ also fails the other messages of its pull.
  const i = `UNIQ_KEY\u0001${'A'.repeat(32)}\u0002`
  const header = { a: 'p', b: TOPIC, c: 'TBW102', d: 1, e: 0, f: 0, g: Date.now(), h: 0, i }
  equal((await client.request(codes.sendMessageV2, header, Buffer.from('a'))).code, 0)
  client.close()
  return address
}

describe('a rehearsal copy', { concurrency: 3 }, () => {
  const selected = RUN_VERSIONS.filter((client) => isSelected(`${titleOf(client)} rehearsal`))
  if (selected.length === 0) return
  let copy: Site
  let grpcAddress: string
  before(async () => {
    const dir = temporaryFolder('rehearsal')
    const [backup, store] = [join(dir, 'backup'), join(dir, 'copy')]
    await apogeeCommand(['backup', '-b', await startProduction(dir), '--to', backup])
    await apogeeCommand(['restore', backup, '--store', store, '--rehearsal'])
    const { ports } = await startApogeeProcess(
      'start',
      ['--store', store, '--namesrv-port', '0', '--port', String((await freePorts(4)) + 2)],
      dir,
    )
    const address = `127.0.0.1:${ports.namesrv}`
    const masters = [{ address: `127.0.0.1:${ports.broker}` }]
    copy = {
      address,
      masters,
      namesrvAddr: address,
      actions: { backlog: () => Promise.resolve(TOPIC) },
    }
    grpcAddress = `127.0.0.1:${ports.grpc}`
  })
  after(async () => {
    await endAllProcesses()
    for (const relay of relays) relay.close()
  })

  for (const client of selected) {
    test(`${titleOf(client)} rehearsal fails a message on the copy, and never connects to production`, async (t) => {
      const home = temporaryFolder(`${client.library}-${client.version}`)
      const driver = new Driver(await commandOf(client, home), home)
      t.after(() => driver.kill())
      const program = programsOf(client.library).find(({ name }) => name === 'failBacklog')!
      const seen = await driver.run(
        program,
        usesGrpc(client.library) ? { ...copy, address: grpcAddress } : copy,
      )
      const attempts = client.library === 'csharp' ? 'a 0' : 'a 0, a 1, a 2'
      deepEqual({ ...seen, connections }, { attempts, connections: 0 })
    })
  }
})
