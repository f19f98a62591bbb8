// Writes fixtures/COMMIT with the version in another checkout, as its users would.
//
//   node e2e/upgrade/make.ts CHECKOUT COMMIT [NAME]
//
// NAME is one of the functions below, when the format of one folder alone is new.
//
// Run this once for each commit that docs/reference/store-files.md names for a new format, and add the names to
// FIXTURES in stores.ts. Never replace a fixture, because users have such folders.
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { LoopVolume } from '../faults/volume.ts'
import { freePorts, mustRun, RunningProcess, temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { writeConversion } from './conversion.ts'
import {
  type Fact,
  factOf,
  type Library,
  type Producer,
  popTopic,
  readOn,
  readTopic,
} from './facts.ts'
import {
  keepOnlyStores,
  loseMajority,
  prepareGroup,
  restartMembers,
  startGroup,
  stopGroup,
} from './raft-group.ts'
import {
  reserveSitePorts,
  SITES,
  SITES_PORT,
  startNode,
  startSites,
  statusOf,
  untilCopied,
} from './sites.ts'
import {
  command,
  confText,
  fixtures,
  forget,
  KEEP,
  type Manifest,
  OVERLAPPING,
  offlineCommand,
  START,
  serve,
  settle,
} from './stores.ts'
import { changeUsers, SECURED } from './users.ts'

const [given = '', commit = '', only] = process.argv.slice(2)
const project = resolve(given)
const target = join(fixtures, commit)
const work = temporaryFolder('upgrade-make')
const library = (await import(join(project, 'packages/client/src/mod.ts'))) as Library & {
  Unrecoverable: new (reason: string) => Error
}
const { startCluster } = (await import(join(project, 'packages/apogee/src/mod.ts'))) as {
  startCluster: (options: object) => Promise<{
    nameservers: string[]
    inSync(): Promise<void>
    close(): Promise<void>
  }>
}

/** Files that `serve` makes beside a store. */
const DERIVED = /(?:^|\/)(?:apogee\.out|ports\.json)$/
const INVISIBLE_MS = 5000
const TAGS = ['created', 'paid', 'shipped']

async function send(producer: Producer, topic: string, text: string, n: number): Promise<Fact> {
  const message = { topic, body: text, keys: [`k-${n}`], tag: TAGS[n % TAGS.length] }
  return factOf(await producer.send(message), { ...message, rawBody: Buffer.from(text) } as never)
}

async function save(name: string, manifest: Manifest): Promise<void> {
  mkdirSync(target, { recursive: true })
  const folder = join(work, name)
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  for (const derived of names.filter((one) => DERIVED.test(one))) rmSync(join(folder, derived))
  const archive = join(target, `${name}.tar.gz`)
  const owner = ['--sparse', '--owner=0', '--group=0']
  const args = [...owner, '-czf', archive, '-C', work, name]
  await mustRun({ command: 'tar', args, timeoutMs: 60_000 })
  writeFileSync(join(target, `${name}.json`), `${JSON.stringify(manifest, null, 2)}\n`)
}

interface Shop {
  nameservers: string
  mq: InstanceType<Library['RocketMQ']>
  producer: Producer
}

async function openShop(nameservers: string): Promise<Shop> {
  const mq = new library.RocketMQ({ nameservers })
  return { nameservers, mq, producer: await mq.producer({ group: 'shop' }) }
}

/** Starts a broker whose folder `save` can pack, and a producer. */
async function startBroker(
  name: string,
  conf: Record<string, string> = {},
  parent: string = work,
): Promise<Shop & { running: RunningProcess }> {
  const dir = join(parent, name)
  mkdirSync(dir)
  writeFileSync(join(dir, 'broker.conf'), confText({ brokerName: 'broker-a', ...KEEP, ...conf }))
  const { ports, running } = await serve(project, START, dir)
  return { running, ...(await openShop(`127.0.0.1:${ports.namesrv}`)) }
}

/** Gives a broker a group in the middle of a topic, and a delayed message. */
async function fillOrders({ mq, nameservers, producer }: Shop): Promise<Manifest> {
  const messages: Fact[] = []
  for (let n = 0; n < 20; n++) messages.push(await send(producer, 'orders', `order ${n}`, n))
  await readOn(library, nameservers, { group: 'readers', topic: 'orders', least: 20 })
  const unread: string[] = []
  for (let n = 20; n < 30; n++) {
    messages.push(await send(producer, 'orders', `order ${n}`, n))
    unread.push(`order ${n}`)
  }
  await producer.send({ topic: 'orders', body: 'reminder', delayLevel: 5 })
  await mq.close()
  return { messages: messages.toSorted(), unread: [...unread, 'reminder'].toSorted() }
}

/** Writes the store of a single broker that was stopped normally. */
async function single(): Promise<void> {
  const shop = await startBroker('single')
  const manifest = await fillOrders(shop)
  await shop.running.stop()
  await save('single', manifest)
}

/** Writes the backup of a running broker, and keeps its broker.conf, but not its store. */
async function backup(): Promise<void> {
  const shop = await startBroker('backup')
  const words = `backup -b broker-a --to ${join(work, 'backup/backup')}`
  await command(project, shop.nameservers, words)
  const manifest = await fillOrders(shop)
  await command(project, shop.nameservers, words)
  await shop.running.stop()
  rmSync(join(work, 'backup/store'), { recursive: true })
  await save('backup', manifest)
}

/** Writes the store of a broker that was killed under load, and a list of the acknowledged messages. */
async function killed(): Promise<void> {
  const { mq, producer, running } = await startBroker('killed')
  const messages: Fact[] = []
  const load = Array.from({ length: 16 }, async (_, lane) => {
    for (let n = lane; running.running && n < 5000; n += 16) {
      const fact = await send(producer, 'load', `load ${n} ${'x'.repeat(n % 700)}`, n).catch(
        () => null,
      )
      if (fact !== null) messages.push(fact)
      if (messages.length > 600) running.kill()
    }
  })
  await Promise.all(load)
  await running.exited
  await mq.close()
  await save('killed', { messages: messages.toSorted() })
}

/** Writes the folder of `apogee cluster start`. */
async function cluster(): Promise<void> {
  const dir = join(work, 'cluster')
  const base = await freePorts(100)
  const keep = Object.entries(KEEP).flatMap(([key, value]) => ['--set', `${key}=${value}`])
  const shape = ['--mode', 'sync-replica', '--dir', dir, '--base-port', String(base)]
  const bin = join(project, 'packages/apogee/bin/apogee.js')
  const running = new RunningProcess({
    name: 'apogee cluster',
    command: process.execPath,
    args: [bin, 'cluster', 'start', ...shape, ...keep],
    logFile: join(work, 'cluster.out'),
  })
  await running.waitForLine(/boot.success/, 60_000)
  const { mq, producer } = await openShop(`127.0.0.1:${base}`)
  const messages: Fact[] = []
  for (let n = 0; n < 40; n++) messages.push(await send(producer, 'both', `both ${n}`, n))
  await mq.close()
  await running.stop()
  forget(dir, base)
  await save('cluster', { messages: messages.toSorted() })
}

/** Writes the folder of `startCluster({ store: { folder } })`. */
async function embedded(
  name = 'embedded',
  topology: object = { mode: 'async-replica' },
): Promise<void> {
  const folder = join(work, name)
  const store = { folder }
  const config = Object.fromEntries(
    Object.entries(KEEP).map(([key, value]) => [key, Number(value)]),
  )
  const made = await startCluster({ ...topology, topics: { kept: 2 }, store, config })
  const nameservers = made.nameservers.join(';')
  const { mq, producer } = await openShop(nameservers)
  for (let n = 0; n < 20; n++) await send(producer, 'kept', `kept ${n}`, n)
  await mq.close()
  await made.inSync()
  const messages = await readTopic(library, nameservers, 'kept', ({ size }) => size >= 20)
  await made.close()
  await save(name, { messages })
}

function witness(): Promise<void> {
  return embedded('witness', { mode: 'raft', witness: true })
}

/**
 * Writes the store of a broker that was stopped while a group had messages by POP, and while a message waited for its time.
 * Both times are over after a minute.
 */
async function waiting(): Promise<void> {
  const { mq, nameservers, producer, running } = await startBroker('waiting')
  for (let n = 0; n < 3; n++) await producer.send({ topic: 'jobs', body: `job ${n}` })
  const jobs = { group: 'workers', topic: 'jobs', least: 3 }
  await popTopic(library, nameservers, jobs, (body) => body === 'job 0')
  await producer.send({ topic: 'jobs', body: 'later', delayMs: 60_000 })
  await mq.close()
  await running.stop()
  await save('waiting', { messages: [], unread: ['job 1', 'job 2', 'later'] })
}

/** Writes the store of a broker with retries of two groups whose names overlap. */
async function retries(): Promise<void> {
  const { mq, nameservers, producer, running } = await startBroker('retries')
  for (const { group, topic } of OVERLAPPING) {
    await producer.send({ topic, body: `of ${group}` })
    await popTopic(library, nameservers, { group, topic, least: 1 }, () => false, INVISIBLE_MS)
  }
  await sleep(2 * INVISIBLE_MS)
  await mq.close()
  await running.stop()
  await save('retries', { messages: [] })
}

/** Writes the store of a broker on which an operator has resolved one of two dead letters, and has skipped a retry. */
async function operated(): Promise<void> {
  const { mq, nameservers, producer, running } = await startBroker('operated')
  const run = (words: string): Promise<string> => command(project, nameservers, words)
  await run('group create doomed -r 0')
  for (const body of ['job 0', 'job 1']) await producer.send({ topic: 'jobs', body })
  for (const group of ['doomed', 'workers']) {
    const jobs = { group, topic: 'jobs', least: 2 }
    await popTopic(library, nameservers, jobs, () => false, INVISIBLE_MS)
  }
  await sleep(2 * INVISIBLE_MS)
  await run('dlq resolve doomed --max 1 --yes')
  await run('group skip workers -t jobs --yes')
  await producer.send({ topic: 'jobs', body: 'after the skip' })
  await mq.close()
  await running.stop()
  await save('operated', { messages: [], unread: ['after the skip'] })
}

/**
 * Writes the folders of a Raft group that had two masters one after the other. It has a group in the middle of a topic. All
 * brokers have all messages, although two of them lost their stores.
 */
async function group(): Promise<void> {
  const dir = join(work, 'group')
  const running = await startGroup(project, dir)
  const nameservers = running.namesrv.address
  await running.createTopic('orders', 4)
  const { mq, producer } = await openShop(nameservers)
  const messages: Fact[] = []
  for (let n = 0; n < 20; n++) messages.push(await send(producer, 'orders', `order ${n}`, n))
  await readOn(library, nameservers, { group: 'readers', topic: 'orders', least: 20 })
  // Ordered consumption locks queues, and the log of the group has these locks, too.
  const ordered = { group: 'ordered', isOrdered: true, topic: 'orders', least: 20 }
  await readOn(library, nameservers, ordered)
  const first = await running.leader()
  await first.stop()
  await running.waitForLeader('AfterStop')
  await first.start()
  const unread: string[] = []
  for (let n = 20; n < 30; n++) {
    messages.push(await send(producer, 'orders', `order ${n}`, n))
    unread.push(`order ${n}`)
  }
  await mq.close()
  await running.waitUntilInSync()
  await loseMajority(running)
  await restartMembers(running)
  await stopGroup(running)
  keepOnlyStores(running)
  await save('group', { messages: messages.toSorted(), unread: unread.toSorted() })
}

/** Writes the store of a broker with access control, and the users of its NameServer. */
async function secured(): Promise<void> {
  const dir = join(work, 'secured')
  mkdirSync(dir)
  writeFileSync(join(dir, 'broker.conf'), confText({ ...KEEP, ...SECURED }))
  const { ports, running } = await serve(project, START, dir)
  await changeUsers(ports.broker)
  await running.stop()
  await save('secured', { messages: [] })
}

/** Writes a retired broker with a skipped message, and a NameServer that is missing a second broker. */
async function incident(): Promise<void> {
  const { mq, nameservers, producer, running } = await startBroker('incident')
  const run = (words: string): Promise<string> => command(project, nameservers, words)
  await run('topic create orders -r 1 -w 1')
  await run('group create readers')
  for (const body of ['poison', 'after the skip']) await producer.send({ topic: 'orders', body })
  await mq.close()
  await run('group reset-offset readers -t orders --to earliest --yes')
  await run('group skip-message readers -t orders --broker broker-a --queue 0 --offset 0 --yes')
  await run('broker retire broker-a --accept-loss --yes')
  const second = `broker -n ${nameservers} --store store --port 0 --set brokerName=broker-b`
  await (await serve(project, second.split(' '), temporaryFolder('second'))).running.stop()
  await running.stop()
  await save('incident', { messages: [], unread: ['after the skip'] })
}

/** Writes the store of a broker with `enableLmq` and a dead letter with a reason, and its `copy` for a rehearsal. */
async function rehearsal(): Promise<void> {
  const dir = join(work, 'rehearsal')
  const shop = await startBroker('rehearsal', { enableLmq: 'true' })
  const run = (words: string): Promise<string> => command(project, shop.nameservers, words)
  await shop.producer.send({ topic: 'jobs', body: 'poison' })
  const options = { group: 'doomed', subscriptions: { jobs: '*' }, from: 'first', mode: 'pull' }
  const consumer = await shop.mq.consumer(options)
  void consumer.run(() => {
    throw new library.Unrecoverable('card declined')
  })
  await until('a dead letter', 60_000, async () =>
    (await run('dlq list doomed -o json')).includes('card declined'),
  )
  const manifest = await fillOrders(shop)
  await run(`backup -b broker-a --to ${join(dir, 'backup')}`)
  await shop.running.stop()
  await offlineCommand(project, dir, 'restore backup --store copy --rehearsal')
  rmSync(join(dir, 'backup'), { recursive: true })
  await save('rehearsal', manifest)
}

/** Writes the store of a broker whose group has skipped its backlog, while the log files were in `volume`. */
async function unmounted(): Promise<void> {
  const dir = join(work, 'unmounted')
  const shop = await startBroker('unmounted')
  const manifest = await fillOrders(shop)
  await shop.running.stop()
  renameSync(join(dir, 'store/commitlog'), join(dir, 'volume'))
  const { ports, running } = await serve(project, START, dir)
  const { mq, nameservers, producer } = await openShop(`127.0.0.1:${ports.namesrv}`)
  manifest.messages.push(await send(producer, 'orders', 'without the volume', 30))
  manifest.unread!.push('without the volume')
  await readOn(library, nameservers, { group: 'readers', topic: 'orders', least: 1 })
  await mq.close()
  await running.stop()
  await save('unmounted', manifest)
}

async function conversion(): Promise<void> {
  const unread = await writeConversion(project, join(work, 'conversion'))
  await save('conversion', { messages: [], unread })
}

/** Writes a store with a torn write in damaged/, and an edited table that was set aside. */
async function repaired(): Promise<void> {
  const dir = join(work, 'repaired')
  const shop = await startBroker('repaired')
  const manifest = await fillOrders(shop)
  const topics = join(dir, 'store/config/topics.json')
  appendFileSync(topics, '\n\n')
  await command(project, shop.nameservers, 'topic create other')
  await until('the edited table is set aside', 60_000, () => existsSync(`${topics}.rejected`))
  await shop.running.stop()

  const { running } = await serve(project, START, dir)
  running.kill()
  await running.exited
  const path = join(dir, 'store/commitlog', '0'.repeat(20))
  const log = readFileSync(path)
  log.write('a torn write', log.findLastIndex(Boolean) + 1)
  writeFileSync(path, log)
  await (await serve(project, START, dir)).running.stop()
  await save('repaired', manifest)
}

/**
 * Writes a Raft group before its first election. Each member has started once, alone, on a store that had only Apache's
 * files. The last member was the master, and only it has consumer offsets.
 */
async function founding(): Promise<void> {
  const members = await prepareGroup(project, join(work, 'founding'))
  const master = members.nodes.at(-1)!
  master.set({ enableDLegerCommitLog: false })
  await master.start()
  const manifest = await fillOrders(await openShop(members.namesrvAddr))
  await master.stop()
  master.set({ enableDLegerCommitLog: true })
  const original = join(work, 'master')
  renameSync(master.storeDir, original)
  for (const node of members.nodes) {
    const names = ['checkpoint', 'commitlog', 'consumequeue', 'config/topics.json']
    if (node === master) names.push('config/consumerOffset.json', 'config/subscriptionGroup.json')
    for (const name of names)
      cpSync(join(original, name), join(node.storeDir, name), { recursive: true })
    await node.start()
    await node.stop()
  }
  await members.namesrv.stop()
  keepOnlyStores(members)
  await save('founding', manifest)
}

/** Starts two sites, and waits until the standby has copied the messages of `fillOrders`. */
async function fillSites(dir: string): Promise<{ manifest: Manifest; running: RunningProcess }> {
  await reserveSitePorts()
  const keep = Object.entries(KEEP).flatMap(([key, value]) => ['--set', `${key}=${value}`])
  const flags = `--mode single --standby --base-port ${SITES_PORT}`.split(' ')
  const running = await startSites(project, dir, ...flags, ...keep)
  const manifest = await fillOrders(await openShop(SITES[0].nameservers))
  await untilCopied(...SITES)
  return { manifest, running }
}

/** Writes a cluster with a `standby` site, and then the same cluster after a switch. */
async function sites(): Promise<void> {
  const dir = join(work, 'standby')
  const { manifest, running } = await fillSites(dir)
  await until('the standby has the offsets', 60_000, () => {
    const offsets = readFileSync(
      join(dir, SITES[1].broker, 'store/config/consumerOffset.json'),
      'utf8',
    )
    return /"orders@readers":\s*\{(?:\s*"?\d"?:\s*5,?){4}/.test(offsets)
  })
  await running.stop()
  forget(dir, SITES_PORT)
  await save('standby', manifest)
  await switched(manifest)
}

/** Writes the backup of a primary that has a standby site. */
async function siteBackup(): Promise<void> {
  const { manifest, running } = await fillSites(join(work, 'sites'))
  const dir = join(work, 'site-backup')
  mkdirSync(dir)
  writeFileSync(join(dir, 'broker.conf'), confText({ brokerName: 'broker-a', ...KEEP }))
  await command(project, SITES[0].nameservers, `backup -b broker-a --to ${join(dir, 'backup')}`)
  await running.stop()
  await save('site-backup', manifest)
}

/**
 * Writes a store on exFAT, which ignores case. The topic `Orders` is created first, so it takes the consume queue folder
 * that `orders` would usually have. Needs root.
 */
async function variants(): Promise<void> {
  const volume = await LoopVolume.create('exfat', 256)
  const shop = await startBroker('variants', {}, volume.path)
  await send(shop.producer, 'Orders', 'other topic', 0)
  const manifest = await fillOrders(shop)
  await shop.running.stop()
  cpSync(join(volume.path, 'variants'), join(work, 'variants'), { recursive: true })
  await volume.dispose()
  await save('variants', manifest)
}

/** Promotes the standby while the primary is down. The fenced primary saves one message, which is then dismissed. */
async function switched(manifest: Manifest): Promise<void> {
  const dir = join(work, 'switched')
  const [first, second] = SITES
  renameSync(join(work, 'standby'), dir)
  settle(dir, SITES_PORT)
  const running = await Promise.all(SITES.map((site) => startNode(project, dir, site, 'namesrv')))
  const primary = await startNode(project, dir, first, 'broker')
  await command(project, first.nameservers, 'send orders unreplicated')
  await primary.stop()
  running.push(await startNode(project, dir, second, 'broker'))
  await statusOf(second)
  await command(project, second.nameservers, 'standby switch --accept-loss --yes')
  running.push(await startNode(project, dir, first, 'broker'))
  await untilCopied(second, first)
  await command(project, second.nameservers, 'standby resend --dismiss --yes')
  for (const one of running.toReversed()) await one.stop()
  forget(dir, SITES_PORT)
  await save('switched', manifest)
}

for (const make of [
  repaired,
  founding,
  sites,
  siteBackup,
  variants,
  unmounted,
  rehearsal,
  conversion,
  incident,
  backup,
  secured,
  single,
  killed,
  cluster,
  embedded,
  waiting,
  retries,
  operated,
  group,
  witness,
]) {
  if (only === undefined || only === make.name) await make()
}
process.exit()
