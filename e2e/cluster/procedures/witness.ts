// The procedures for a Raft group with a witness.
import { match, rejects } from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { committedOffset } from '../../harness/broker-facts.ts'
import type { BrokerNode } from '../../harness/broker-node.ts'
import type { ClientProgram } from '../../harness/client-program.ts'
import { peersOf } from '../../harness/cluster.ts'
import { haStatus } from '../../harness/ha-status.ts'
import type { BrokerConf } from '../../harness/target.ts'
import { until } from '../../harness/until.ts'
import { type Members, startGroup, TOPIC, untilAnswers, WAIT_MS } from '../witness-steps.ts'
import { GROUP } from './application.ts'
import { replaceMember } from './members.ts'
import { configurePair, stopPair } from './raft.ts'
import { openHttpPort, restart, Site } from './site.ts'

const ELECTION_MS = 15_000
const ACCEPT = 'broker accept-loss -b broker-a'
const REPLACE = 'witness.md#replace-a-member'

/** Kills the leader, waits until the other data member leads, and restarts the former leader. */
async function failOver({ cluster }: Site): Promise<void> {
  const hasFailedOver = async (): Promise<boolean> => {
    const { follower, leader } = await startGroup(cluster)
    await leader.kill()
    const leads = async (): Promise<boolean> =>
      (await haStatus(follower.address, cluster.options.keys)).master
    try {
      await until(`${follower.name} leads`, ELECTION_MS, leads)
      return true
    } catch {
      // On a busy machine, the follower can become stale just after its probe. The group must then wait for its leader.
      await untilAnswers(follower, '/readyz', /^200|RAFT_MEMBER_STALE/)
      return await leads()
    }
  }
  await until('a failover', WAIT_MS, hasFailedOver, { failFast: true })
  await startGroup(cluster)
}

export async function witnessFromPair(t: TestContext, jvm: ClientProgram): Promise<void> {
  const site = await Site.prepare(t, jvm, { topology: 'witness', hasStableAddress: true })
  const { application, cluster } = site
  const [master, slave, witness] = cluster.nodes as Members
  const pair = configurePair(master, slave, 'ASYNC_MASTER')
  await site.start([master, slave])
  await site.procedure('witness.md#from-a-master-and-its-slave', async () => {
    await stopPair(site, pair)
    await failOver(site)
  })
  await site.procedure(`${REPLACE} disk of the leader`, async () => {
    await (await cluster.leader()).loseDisk()
    await failOver(site)
  })
  await site.procedure(`${REPLACE} disk of the witness`, async () => {
    await application.atHighRate(async () => {
      await witness.loseDisk()
      await application.sends(300)
      await witness.start()
      await untilAnswers(witness, '/readyz', /^200/)
    })
    await failOver(site)
  })
  await site.procedure(`${REPLACE} machine of the leader`, async () => {
    await replaceMember(site, await cluster.leader(), { id: 'n3', command: 'set' })
    await restart(witness, { dLegerPeers: peersOf(cluster.nodes) })
    await failOver(site)
  })
  await site.procedure(`${REPLACE} machine of the witness`, () => moveWitness(site))
}

async function moveWitness(site: Site): Promise<void> {
  const { application, cluster } = site
  const conf = { dLegerWitnesses: 'n2;n4' }
  await application.atHighRate(async () => {
    await replaceMember(site, cluster.nodes[2]!, { id: 'n4', command: 'add', conf })
  })
  const [first, second, witness] = cluster.nodes as Members
  for (const { dir } of [first, second]) {
    const isUpdated = (): boolean =>
      /^dLegerWitnesses *= *n4$/m.test(readFileSync(join(dir, 'broker.conf'), 'utf8'))
    await until('a data member updates its file', WAIT_MS, isUpdated)
  }
  // The witness also starts while its own file still lists the old one.
  await restart(witness)
  await startGroup(cluster)
  cluster.set({ dLegerPeers: peersOf(cluster.nodes), dLegerWitnesses: 'n4' })
  await restart(witness)
  await failOver(site)
}

export async function witnessLosses(t: TestContext, jvm: ClientProgram): Promise<void> {
  const site = await Site.prepare(t, jvm, { topology: 'witness', hasStableAddress: true })
  const { application, cluster } = site
  const [stale, survivor] = cluster.nodes as Members
  await site.procedure('witness.md#set-up-a-group', async () => {
    await site.start()
    await site.shows('broker members', /n2 +witness +up/)
    await site.shows('doctor', /all 3 members are running/)
    await failOver(site)
  })
  await site.procedure('witness.md#accept-a-loss empty store', async () => {
    let committed = 0
    await application.mayLoseDuring(async () => {
      await site.leaveBehind(stale)
      committed = await committedOffset(survivor.address, GROUP, TOPIC, 0)
      await survivor.loseDisk()
    })
    await cluster.startNodes()
    await site.shows('cluster replicas', new RegExp(stale.address))
    // An operator takes longer than a route refresh, after which the consumer commits to the stale member.
    const hasCommitted = async (): Promise<boolean> =>
      (await committedOffset(stale.address, GROUP, TOPIC, 0)) >= committed
    await until('the consumer commits', 2 * WAIT_MS, hasCommitted, { pollMs: 500 })
    await site.shows(ACCEPT, new RegExp(`${stale.name} will lead without at least \\d+ bytes`))
    match(await site.apogee(`${ACCEPT} --yes`), /is the leader/)
    await application.catchUp()
    await failOver(site)
  })
  await site.procedure('witness.md#accept-a-loss restored backup', async () => {
    await site.leaveBehind(stale)
    let backup = ''
    await application.mayLoseDuring(async () => {
      backup = await site.backUp()
      await application.catchUp(60)
      await survivor.loseDisk()
    })
    await site.restore(backup, survivor)
    await cluster.startNodes()
    for (const { address } of [survivor, stale])
      await site.shows('cluster replicas', new RegExp(address))
    // The backup is newer than the store of the stale member.
    await site.shows(ACCEPT, /move its store aside/)
    await stale.loseDisk()
    await stale.start()
    await site.shows(ACCEPT, new RegExp(`${survivor.name} will lead without`))
    await site.apogee(`${ACCEPT} --yes`)
    await startGroup(cluster)
  })
}

function clusterSecret(secretKey: string): BrokerConf {
  const credentials = JSON.stringify({ accessKey: 'apogee-server', secretKey })
  return { innerClientAuthenticationCredentials: credentials }
}

export async function securedWitness(t: TestContext, jvm: ClientProgram): Promise<void> {
  const keys = { accessKey: 'admin', secretKey: 'admin-password' }
  const conf = {
    authenticationEnabled: true,
    authorizationEnabled: true,
    accessControlDryRun: true,
    initAuthenticationUser: JSON.stringify({ username: keys.accessKey, password: keys.secretKey }),
    ...clusterSecret('a'.repeat(32)),
  }
  const secured = { conf, namesrvConf: conf, keys }
  const site = await Site.prepare(t, jvm, { topology: 'raft', hasStableAddress: true, ...secured })
  await site.start()
  const { cluster } = site
  const [first, second, witness] = cluster.nodes as Members
  const restartInTurn = async (...members: BrokerNode[]): Promise<void> => {
    for (const member of members) {
      await member.stop()
      await startGroup(cluster)
    }
  }
  await site.procedure('witness.md#from-three-full-members', async () => {
    await site.untilNoLag()
    cluster.set({ dLegerWitnesses: 'n2' })
    await witness.stop()
    openHttpPort(witness)
    await rejects(witness.start(), /ended with 3 .*RAFT_WITNESS_HAS_LOG/s)
    await witness.loseDisk()
    await startGroup(cluster)
    await restartInTurn(first, second)
    await failOver(site)
  })
  await site.procedure('witness.md#access-control enforce and rotate', async () => {
    await site.apogee('access enforce --yes')
    cluster.set({ accessControlDryRun: false })
    await restartInTurn(witness)
    // The command is repeated after USERS_NOT_CONFIRMED, which works only with the same password.
    const password = 'the-rotated-cluster-secret'
    const passwordFile = join(cluster.options.dir, 'rotated-password')
    writeFileSync(passwordFile, password, { mode: 0o600 })
    await site.apogee(`access rotate apogee-server --password-file ${passwordFile}`)
    const secret = clusterSecret(password)
    cluster.set(secret)
    cluster.setNamesrvs({ ...secret, accessControlDryRun: false })
    await cluster.namesrv.stop()
    await cluster.namesrv.start()
    await restartInTurn(first, second, witness)
    await site.apogee('access rotate apogee-server --finish --yes')
    await failOver(site)
  })
}
