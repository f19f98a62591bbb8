// The steps of a cluster with a standby site.
import { sendRequest, topicRequest } from '@apogee/broker/testing'
import type { History } from './history.ts'
import { isGroup, type Layout, machinesOf, nameServerOf, type SiteName } from './layouts.ts'
import { Server } from './server.ts'
import { FOREIGN_MESSAGE } from './site-oracle.ts'
import type { Step } from './step.ts'
import { ROOT } from './volume.ts'

const HOUR_MS = 3_600_000
const GIB = 2 ** 30
/** A store measures its disk every 10 s. */
const DISK_CHECK_MS = 11_000
const STAGING = { host: '10.3.0.1', nameServer: '10.3.0.100' }

export function siteSteps(layout: Layout): Step[] {
  return [
    ...SWITCH_STEPS,
    ...(['a', 'b'] as const).flatMap(recoverySteps),
    ...machinesOf(layout).flatMap(({ name }) => unreadySteps(name)),
    ...(isGroup(layout) ? [] : [COPY_OF_PRIMARY]),
    WRONG_PRIMARY,
  ]
}

const SWITCH_STEPS: readonly Step[] = [
  {
    text: 'cut the link between the sites',
    kind: 'link',
    isPossible: ({ scene }) => !scene.cuts.has('sites'),
    perform({ scene }) {
      const [a, b] = scene.sites.map((site) => [
        nameServerOf(site),
        ...scene.at(site).map(({ address }) => address),
      ])
      scene.cuts.add('sites')
      scene.world.network.partition(a!, b!)
    },
  },
  ...(['a', 'b'] as const).flatMap((site): Step[] => [
    {
      text: `kill site ${site}`,
      kind: 'sites',
      isPossible: ({ scene }) => scene.at(site).some(({ isDown }) => !isDown),
      perform({ scene }) {
        scene.ledger.note('kill')
        for (const server of scene.at(site)) server.kill()
      },
    },
    {
      text: `start site ${site}`,
      kind: 'start',
      isPossible: ({ scene }) => scene.at(site).some(({ isDown }) => isDown),
      perform({ scene }) {
        for (const server of scene.at(site)) server.resume()
      },
    },
    ...[false, true].map(
      (acceptsLoss): Step => ({
        text: `switch to ${site}${acceptsLoss ? ' with loss' : ''}`,
        kind: 'sites',
        isPossible: ({ scene }) => scene.primary !== site,
        perform: (history) => history.switchTo(site, acceptsLoss),
      }),
    ),
  ]),
]

function recoverySteps(site: SiteName): Step[] {
  return [
    {
      text: `undo at ${site}`,
      kind: 'undo',
      isPossible: ({ scene }) =>
        scene.primary !== site && scene.at(site).every(({ isUp, isWitness }) => isUp || isWitness),
      async perform({ scene }) {
        const { standby } = scene.admin(site)
        const outcome = await standby.undo().then(
          ({ problems }) => problems.map(({ message }) => message).join(),
          (error: Error) => error.message,
        )
        scene.trace.add('operator', `undo: ${outcome}`)
        scene.ledger.note('failover')
        if (scene.at(site).some(({ isMaster }) => isMaster)) scene.primary = site
      },
    },
    {
      text: `switch to ${site}, and kill a standby when the writes stop`,
      kind: 'interrupt',
      isPossible: ({ scene }) => scene.primary !== site,
      async perform(history) {
        const { scene } = history
        const isStopped = ({ services }: Server): boolean =>
          services?.site.writes.isStopped === true
        const kill = async (): Promise<void> => {
          for (let waitedMs = 0; waitedMs < 500 && !scene.servers.some(isStopped); waitedMs++)
            await scene.sleep(1)
          scene.ledger.note('kill')
          scene
            .at(site)
            .findLast(({ services }) => services?.site.roles.isSwitching)
            ?.kill()
        }
        await Promise.all([history.switchTo(site, false, true), kill()])
      },
    },
  ]
}

/** Returns steps that each make a standby unable to take over. */
function unreadySteps(name: string): Step[] {
  const isPossible = ({ scene }: History): boolean =>
    scene.server(name).services?.siteFile.isStandby === true && !scene.hindrances.has(name)
  const setConfig = ({ scene }: History, key: string, value: string): Promise<unknown> => {
    const { node, site } = scene.server(name)
    return scene
      .admin(site)
      .brokers.setConfig({ brokerAddr: node.address }, new Map([[key, value]]))
  }
  return [
    {
      text: `fill the disk of ${name}`,
      kind: 'unready',
      isPossible,
      async perform({ scene }) {
        const server = scene.server(name)
        server.host.disk.setCapacity(7 * GIB, 93 * GIB)
        server.hadFullDisk = true
        scene.hindrances.set(name, {
          cause: 'disk',
          async end() {
            server.host.disk.setCapacity(1024 * GIB)
            await scene.sleep(DISK_CHECK_MS)
          },
        })
        await scene.sleep(DISK_CHECK_MS)
      },
    },
    {
      text: `make ${name} read-only`,
      kind: 'unready',
      isPossible,
      async perform({ scene }) {
        const server = scene.server(name)
        const permit = (brokerPermission: number): Promise<void> =>
          scene.whileStopped(server, () => void Object.assign(server.values, { brokerPermission }))
        await permit(4)
        scene.hindrances.set(name, { cause: 'permission', end: () => permit(6) })
      },
    },
    {
      text: `shorten the retention of ${name} for a while`,
      kind: 'unready',
      // Only without earlier faults: otherwise this could delete the last copy, through no fault of the servers.
      isPossible: (history) => isPossible(history) && history.scene.ledger.circumstances.size === 0,
      async perform(history) {
        const { scene } = history
        const server = scene.server(name)
        await history.byOperator(async () => {
          await setConfig(history, 'fileReservedTime', '1')
          scene.world.clock.jumpWall(2 * HOUR_MS)
          await scene.sleep(6000)
          server.services?.store.deleteExpiredNow()
          server.hasExpiredEarly = true
          await scene.sleep(500)
        })
        await setConfig(history, 'fileReservedTime', '72')
        scene.ledger.note('early retention', 'short standby')
      },
    },
  ]
}

/** Starts another cluster with the same names, and gives it a message. */
async function startStaging(history: History, source: Server | null): Promise<void> {
  const { producer, scene } = history
  const { host, nameServer } = STAGING
  const values = { brokerName: 'broker-a', namesrvAddr: `${nameServer}:9876` }
  const machine = { name: 'staging', site: 'a', host, values } as const
  const staging = new Server(machine, scene.node(host, values), scene.world.clock, scene.trace)
  if (source !== null)
    await scene.whileStopped(source, () => staging.host.restore(source.host.backUp()))
  scene.staging = staging
  await scene.bootNameServer(nameServer)
  staging.start()
  await scene.comes(() => staging.isMaster, 70_000)
  await producer.ask(staging, topicRequest('orders', 1))
  await producer.ask(staging, sendRequest({ topic: 'orders' }, `<${FOREIGN_MESSAGE}>`))
}

const isUntouched = ({ scene }: History): boolean =>
  scene.staging === null &&
  scene.primary === 'a' &&
  scene.ledger.circumstances.size === 0 &&
  scene.cuts.size === 0

const COPY_OF_PRIMARY: Step = {
  text: 'start a copy of a0 as another cluster',
  kind: 'staging',
  isPossible: (history) => isUntouched(history) && history.scene.server('a0').isMaster,
  perform: (history) => startStaging(history, history.scene.server('a0')),
}

const WRONG_PRIMARY: Step = {
  text: 'point b0 at another cluster, and correct that',
  kind: 'staging',
  isPossible: (history) => isUntouched(history) && history.scene.server('b0').isUp,
  async perform(history) {
    const { scene } = history
    const standby = scene.server('b0')
    await startStaging(history, null)
    for (const nameServer of [STAGING.nameServer, nameServerOf('a')]) {
      await scene.whileStopped(standby, () =>
        history.byOperator(() => {
          standby.values.standbyOf = `${nameServer}:9876`
          standby.volume.remove(ROOT)
        }),
      )
      await scene.calm()
    }
  },
}
