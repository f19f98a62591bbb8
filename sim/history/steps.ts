// The steps of a history, by their text in a script. They come from the manual and from what operators do.
import { followAdvice, followOfflineAdvice } from './advice.ts'
import { runApache } from './apache.ts'
import type { History } from './history.ts'
import { hasStandby, isGroup, isPair, type Layout, machinesOf, topologyOf } from './layouts.ts'
import { siteSteps } from './site-steps.ts'
import type { Step } from './step.ts'
import { storeSteps } from './store-steps.ts'
import { ROOT } from './volume.ts'

const HOUR_MS = 3_600_000
const SAVES_OF_A_START = 18
const catalogues = new Map<Layout, ReadonlyMap<string, Step>>()

export function stepsOf(layout: Layout): ReadonlyMap<string, Step> {
  if (!catalogues.has(layout))
    catalogues.set(layout, new Map(listSteps(layout).map((step) => [step.text, step])))
  return catalogues.get(layout)!
}

function listSteps(layout: Layout): Step[] {
  const names = machinesOf(layout).map(({ name }) => name)
  return [
    ...APPLICATION_STEPS,
    ...CLUSTER_STEPS,
    ...names.flatMap((name) => processSteps(name, names.length > 1)),
    ...names.filter((name) => /^(?:a0|a1|b0)$/.test(name)).flatMap(crashSteps),
    ...(isPair(layout) ? ['a0', 'a1'].map(promotion) : []),
    ...(hasStandby(layout) ? siteSteps(layout) : []),
    ...(hasStandby(layout) || isGroup(layout) ? [] : APACHE_STEPS),
    ...storeSteps(layout),
  ]
}

const hasMasters = ({ scene }: History): boolean =>
  scene.brokerNames.every((name) => scene.masterOf(name))
const isWhole = (history: History): boolean =>
  hasMasters(history) &&
  history.scene.cuts.size === 0 &&
  history.scene.servers.every(({ isDown }) => !isDown)

const APPLICATION_STEPS: readonly Step[] = [
  {
    text: 'send',
    kind: 'send',
    // Applications at a site that was cut off still reach its master.
    isPossible: ({ scene }) => scene.servers.some(({ isMaster }) => isMaster),
    async perform({ producer, scene }) {
      for (const master of scene.servers.filter(({ isMaster }) => isMaster))
        await producer.send(master)
    },
  },
  { text: 'consume', kind: 'consume', perform: (history) => history.consume() },
  {
    text: 'recreate the topic',
    kind: 'recreate',
    isPossible: hasMasters,
    async perform(history) {
      const { producer, scene } = history
      for (const master of scene.brokerNames.map((name) => scene.masterOf(name)!)) {
        const isDeleted = await producer.deleteTopic(master, 'orders')
        history.topicDeleted(master, 'orders', isDeleted)
        await producer.createTopic(master, 'orders')
      }
    },
  },
]

const CLUSTER_STEPS: readonly Step[] = [
  {
    text: 'expire',
    kind: 'retention',
    async perform({ scene }) {
      scene.ledger.expireAll()
      scene.world.clock.jumpWall(80 * HOUR_MS)
      for (const { services } of scene.brokers) services?.store.deleteExpiredNow()
      await scene.sleep(500)
    },
  },
  {
    text: 'shorten the retention of the master',
    kind: 'retention',
    isPossible: hasMasters,
    async perform({ scene }) {
      const { address } = scene.masterOf('broker-a')!.node
      const setHours = (hours: string): Promise<unknown> =>
        scene
          .admin(scene.primary)
          .brokers.setConfig({ brokerAddr: address }, new Map([['fileReservedTime', hours]]))
      scene.ledger.expireAll()
      scene.ledger.note('early retention')
      await setHours('1')
      scene.world.clock.jumpWall(2 * HOUR_MS)
      scene.masterOf('broker-a')?.services?.store.deleteExpiredNow()
      await scene.sleep(3000)
      await setHours('72')
    },
  },
  {
    text: 'back up',
    kind: 'restore',
    isPossible: isWhole,
    async perform({ scene }) {
      for (const server of scene.servers) server.takeSnapshot()
      // A backup of another replica set is rejected, and the folder keeps the earlier backup.
      await scene.backups.start().catch(({ message }: Error) => scene.trace.add('backup', message))
    },
  },
  {
    text: 'restart all',
    kind: 'process',
    async perform({ scene }) {
      await scene.stop(...scene.servers)
      for (const server of scene.servers) server.resume()
    },
  },
  { text: 'stop all', kind: 'process', perform: ({ scene }) => scene.stop(...scene.servers) },
  {
    text: 'empty the test cluster',
    kind: 'empty',
    // The members of a Raft group get empty volumes instead.
    isPossible: (history) =>
      !isGroup(history.scene.layout) &&
      isWhole(history) &&
      history.scene.ledger.circumstances.size === 0,
    async perform(history) {
      const { scene } = history
      await scene.stop(...scene.servers)
      for (const { volume } of scene.brokers)
        for (const name of ['commitlog', 'consumequeue', 'index']) volume.remove(`${ROOT}/${name}`)
      scene.ledger.expireAll()
      scene.ledger.note('emptied')
      for (const server of scene.servers) server.resume()
    },
  },
  {
    text: 'heal',
    kind: 'link',
    isPossible: ({ scene }) => scene.cuts.size > 0,
    perform: ({ scene }) => scene.heal(),
  },
  {
    text: 'wait for 11 minutes',
    kind: 'wait',
    // The wait exceeds every timeout for a replica. Raft groups are excluded: their heartbeats are too slow to simulate.
    isPossible: ({ scene }) =>
      !isGroup(scene.layout) &&
      scene.world.clock.monotonicMs() < HOUR_MS / 3 &&
      scene.servers.some(({ isDown }) => isDown),
    perform: ({ scene }) => scene.sleep(660_000),
  },
  { text: 'follow the advice', kind: 'advice', perform: (history) => followAdvice(history, false) },
]

const STALLS_MS: Readonly<Record<string, number>> = { 'are slow': 500, hang: 20_000 }
const STALL_AFTER_MS = 2000
const STALL_FOR_MS = 5000

function processSteps(name: string, hasPeers: boolean): Step[] {
  const isDown = ({ scene }: History): boolean => scene.server(name).isDown
  const isRunning = (history: History): boolean => !isDown(history)
  const isolation: Step = {
    text: `cut the links of ${name}`,
    kind: 'link',
    isPossible: ({ scene }) => !scene.cuts.has(name),
    perform({ scene }) {
      const others = scene.servers.filter((one) => one.name !== name)
      scene.cuts.add(name)
      scene.world.network.partition(
        [scene.server(name).address],
        others.map(({ address }) => address),
      )
    },
  }
  return [
    {
      text: `stop ${name}`,
      kind: 'stop',
      isPossible: isRunning,
      perform: ({ scene }) => scene.stop(scene.server(name)),
    },
    {
      text: `kill ${name}`,
      kind: 'process',
      isPossible: isRunning,
      perform({ scene }) {
        scene.ledger.note('kill')
        scene.server(name).kill()
      },
    },
    {
      text: `start ${name}`,
      kind: 'start',
      isPossible: isDown,
      perform: ({ scene }) => scene.server(name).resume(),
    },
    {
      text: `restart ${name}`,
      kind: 'process',
      isPossible: isRunning,
      perform: ({ scene }) => scene.whileStopped(scene.server(name), () => {}),
    },
    {
      text: `check the store of ${name}`,
      kind: 'advice',
      isPossible: ({ scene }) => !scene.server(name).isWitness,
      perform: (history) =>
        history.scene.whileStopped(history.scene.server(name), () =>
          followOfflineAdvice(history, history.scene.server(name)),
        ),
    },
    ...(hasPeers ? [isolation] : []),
    ...['commitlog', 'consumequeue'].flatMap((folder) =>
      Object.keys(STALLS_MS).map((how) => stallStep(name, folder, how)),
    ),
  ]
}

/** Restarts the server first, so that the messages are read from the disk. */
function stallStep(name: string, folder: string, how: string): Step {
  return {
    text: `restart ${name}, and consume while reads of its ${folder} ${how}`,
    kind: 'stall',
    isPossible: ({ scene }) => !scene.server(name).isDown && !scene.server(name).isWitness,
    async perform(history) {
      const { scene } = history
      const server = scene.server(name)
      await scene.whileStopped(server, () => {})
      await scene.sleep(STALL_AFTER_MS)
      const { clock } = scene.world
      const untilMs = clock.monotonicMs() + STALL_FOR_MS
      server.host.disk.faults.failWhen(
        ({ kind, path }) =>
          kind === 'read' && path.includes(`/${folder}/`) && clock.monotonicMs() < untilMs,
        { stallMs: STALLS_MS[how]! },
      )
      await history.consume()
      await scene.sleep(STALL_FOR_MS + STALLS_MS[how]!)
    },
  }
}

/** A starting broker saves its state one file at a time. These steps take effect when a later step starts the broker. */
function crashSteps(name: string): Step[] {
  return Array.from({ length: SAVES_OF_A_START }, (_, index) => ({
    text: `kill the next start of ${name} after save ${index + 1}`,
    kind: 'crash',
    isPossible: ({ scene }) =>
      scene.servers.every(
        ({ crashedAfter, savesBeforeCrash }) => crashedAfter + savesBeforeCrash === 0,
      ),
    perform({ scene }) {
      scene.server(name).savesBeforeCrash = index + 1
    },
  }))
}

/** Follows "A master is lost for good" in the manual. The old master stays down, and starts as a slave later. */
function promotion(name: string): Step {
  return {
    text: `promote ${name}`,
    kind: 'roles',
    isPossible: ({ scene }) => scene.server(name).values.brokerRole === 'SLAVE',
    async perform({ scene }) {
      const slave = scene.server(name)
      const master = scene.at('a').find((one) => one !== slave)!
      const brokerRole = topologyOf(scene.layout) === 'sync' ? 'SYNC_MASTER' : 'ASYNC_MASTER'
      await scene.stop(master, slave)
      scene.ledger.note('failover')
      Object.assign(master.values, { brokerRole: 'SLAVE', brokerId: 1 })
      Object.assign(slave.values, { brokerRole, brokerId: 0 })
      slave.resume()
    },
  }
}

const APACHE_STEPS: readonly Step[] = [null, 'orders'].map((topic) => ({
  text: topic === null ? 'run on Apache' : 'delete the topic on Apache',
  kind: 'apache',
  // The manual requires repaired stores and caught-up slaves before a rollback to Apache.
  isPossible: (history) =>
    isWhole(history) && !history.scene.ledger.has('fault', 'rollback', 'failover', 'emptied'),
  async perform(history) {
    const { scene } = history
    const masters = scene.servers.filter(({ isMaster }) => isMaster)
    await scene.stop(...scene.servers)
    for (const { volume } of scene.brokers) runApache(volume, topic)
    scene.apacheRuns++
    if (topic !== null) for (const master of masters) history.topicDeleted(master, topic, true)
    for (const server of scene.servers) server.resume()
  },
}))
