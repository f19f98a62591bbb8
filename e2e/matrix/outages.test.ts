// Runs the programs that change their cluster, each on its own.
import { deepEqual } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { apogeeCommand } from '../harness/apogee.ts'
import { type Client, programsOf } from '../programs/clients.ts'
import { isSelected, type Observations } from '../programs/driver.ts'
import { perform, type Site } from '../programs/operator.ts'
import { type ClusterSite, Network } from './network.ts'
import { RUN_VERSIONS } from './run-versions.ts'
import { exceptionOf, MASTER_DIES, type Path, titleOf, VERSIONS } from './table.ts'

const TWO_MASTERS = { topology: 'masters', masters: 2 } as const

let network: Network

function actionsOf(site: ClusterSite): NonNullable<Site['actions']> {
  const { cluster, masters } = site
  const first = cluster.nodes.find(({ address }) => address === masters[0]!.address)!
  return {
    startProxy: () => network.startProxy(cluster),
    twoQueues: (_, topic) =>
      perform({ ...site, masters: masters.slice(-1) }, ['topic', topic, 'all']),
    async kill() {
      await first.kill()
    },
    async closeToProducers() {
      await apogeeCommand([
        'broker',
        'set-config',
        'brokerPermission',
        '4',
        '-b',
        first.address,
        '-n',
        site.namesrvAddr,
        '--yes',
      ])
    },
  }
}

function newest(library: Client['library']): Client {
  return VERSIONS.findLast((one) => one.library === library)!
}

function testProgram(
  [client, path, name]: [Client, Path, string],
  start: () => Promise<ClusterSite>,
  expected: Observations,
): void {
  const title = `${titleOf(client)} ${path} ${name}`
  if (!isSelected(title)) return
  const program = programsOf(client.library).find((one) => one.name === name)!
  test(title, async (t) => {
    const site = await start()
    const driver = await network.startClient(client)
    t.after(() => Promise.all([driver.kill(), site.cluster.kill()]))
    const seen = await driver.run(program, { ...site, actions: actionsOf(site) })
    deepEqual(seen, exceptionOf(client, path, name)?.observed ?? expected)
  })
}

async function startRaftGroup(): Promise<ClusterSite> {
  const site = await network.startProxied({ topology: 'raft' })
  const { leader } = await site.cluster.waitForLeader('Writable')
  return { ...site, masters: [leader] }
}

describe('outages', { concurrency: 2 }, () => {
  before(async () => {
    network = await Network.create('apogee-outages', 74)
  })
  after(() => network.dispose())

  const direct = (): Promise<ClusterSite> => network.startDirect(TWO_MASTERS)
  const withoutAutoCreation = (): Promise<ClusterSite> =>
    network.startDirect({ ...TWO_MASTERS, conf: { autoCreateTopicEnable: false } })

  testProgram([newest('java'), 'direct', 'mixedMembers'], withoutAutoCreation, { received: 'a, b' })
  testProgram([newest('go'), 'direct', 'readOnlyMaster'], direct, {
    'retries from the brokers': '50',
  })
  testProgram([newest('java'), 'direct', 'masterDies'], direct, MASTER_DIES)
  for (const client of RUN_VERSIONS) {
    if (client.library !== 'java' || client.omitsBrokerName === true) continue
    testProgram(
      [client, 'proxied', 'masterDies'],
      () => network.startProxied(TWO_MASTERS),
      MASTER_DIES,
    )
  }
  testProgram([newest('grpc'), 'proxied', 'election'], startRaftGroup, {
    received: 'async, before, sync',
    'received by the waiting call': '1',
  })
})
