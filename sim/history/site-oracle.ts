// The invariants of a cluster with two sites. Like those in oracle.ts, they do not depend on the implementation.
import type { Consumer, Producer } from './applications.ts'
import { isGroup, type SiteName, topologyOf } from './layouts.ts'
import { TOPICS } from './ledger.ts'
import type { Oracle } from './oracle.ts'
import type { Scene } from './scene.ts'
import type { Server } from './server.ts'

/** The name of the message that is sent to the unrelated cluster. */
export const FOREIGN_MESSAGE = 'm0'
/** A standby needs this long to notice a silent link, and to ask its primary again. */
const NOTICE_MS = 6000
/** A Raft member that finds damage soon after its start spends up to this long on the repair before it serves clients. */
const DAMAGED_LEADER_MS = 30_000

interface History {
  readonly scene: Scene
  readonly oracle: Oracle
  readonly producer: Producer
  consumer(kind: 'prompt' | 'restarted'): Consumer
}

function saysReady({ services }: Server): boolean {
  return services?.siteFile.isStandby === true && services.site.status()?.notReady?.length === 0
}

/** Returns what the slowest known group has consumed. Brokers do not know `restarted` before its first read. */
function consumedIn(history: History): string[] {
  const slower = [...history.consumer('restarted').received]
  return slower.length > 0 ? slower : [...history.consumer('prompt').received]
}

/** Checks that a standby that reports "ready" can take over, and that unrelated clusters do not affect each other. */
export async function checkSites(history: History): Promise<void> {
  const { oracle, scene } = history
  // A standby needs only the unconsumed messages.
  for (const name of scene.ledger.has('short standby') ? consumedIn(history) : [])
    scene.ledger.messages.get(name)!.isExpired = true
  const lies = (): string[] =>
    scene.brokers.filter(saysReady).flatMap((one) => {
      const flaw = flawOf(history, one)
      return flaw === null ? [] : `${one.name} ${flaw}`
    })
  if (lies().length > 0) await scene.sleep(NOTICE_MS)
  const [lie] = lies()
  if (lie !== undefined) oracle.violate({ rule: 'truth', text: 'a standby is shown as ready' }, lie)
  if (scene.staging === null) return
  const mixed = scene.brokers.find((one) => oracle.inLog(one).has(FOREIGN_MESSAGE))
  if (mixed !== undefined)
    oracle.violate({ rule: 'truth', text: 'another cluster was copied' }, mixed.name)
  if (!scene.staging.isMaster)
    oracle.violate({ rule: 'one-writer', text: 'another cluster was fenced' }, 'staging')
}

/** Whether the oldest files have returned at the primary, and the standby lacks them. */
function lacksReturned({ scene }: History, standby: Server): boolean {
  const master = scene.masterOf(standby.brokerName, otherThan(standby.site))
  const [own, masters] = [standby, master].map((one) => one?.services?.store.minPhysicalOffset)
  return scene.ledger.has('unmounted') && (own ?? 0) > (masters ?? Infinity)
}

function flawOf({ oracle, scene }: History, standby: Server): string | null {
  const master = scene.masterOf(standby.brokerName, otherThan(standby.site))
  if (master === undefined) {
    const isPaused = ({ services }: Server): boolean => services?.site.source.isMaster === true
    return scene.at(otherThan(standby.site)).some(isPaused) ? null : 'has no primary'
  }
  const [own, masters] = [oracle.inLog(standby), oracle.inLog(master)]
  const lacking = scene.ledger.protectedMessages.find(
    ({ name }) => masters.has(name) && !own.has(name),
  )
  // Damage is found only when it is read.
  if (lacking !== undefined && !scene.ledger.has('fault')) return `lacks ${lacking.name}`
  // A promoted slave can have older topics and offsets than the standby.
  const isOutdated = (topic: string): boolean => {
    const [mine, theirs] = [standby, master].map(({ services }) =>
      services!.topics.select(topic) === undefined
        ? Number.NEGATIVE_INFINITY
        : services!.offsets.queryOffset(`restarted-${topic}`, topic, 0),
    )
    // A standby cannot distinguish two deletions of a topic if no record lies between them. It then keeps the consumer
    // offset 0 of the empty topic, while the master has no offset.
    if (mine === 0 && theirs === -1) return false
    return scene.ledger.has('failover', 'kill') ? mine! < theirs! : mine !== theirs
  }
  const outdated = TOPICS.find(isOutdated)
  if (outdated !== undefined && !scene.ledger.has('fault', 'rollback'))
    return `lacks the current topic or offsets of ${outdated}`
  const usable = scene.brokers.filter(
    (one) =>
      one.site === standby.site &&
      one.brokerName === standby.brokerName &&
      !one.isDown &&
      scene.hindrances.get(one.name)?.cause !== 'disk',
  )
  const needsTwo =
    standby.site === 'a' && (isGroup(scene.layout) || topologyOf(scene.layout) === 'sync')
  if (usable.length < (needsTwo ? 2 : 1)) return 'has too few brokers at its site'
  const isSlave = standby.values.brokerRole === 'SLAVE'
  if (!isGroup(scene.layout) && usable.every(({ values }) => values.brokerRole === 'SLAVE'))
    return 'has no standby that could become its master'
  return scene.hindrances.has(standby.name) && !isSlave ? 'would reject sends' : null
}

/** A planned switch leaves exactly one writable site, or changes nothing. `run` resolves to whether it succeeded. */
export async function checkSwitch(
  history: History,
  site: SiteName,
  run: () => Promise<boolean>,
  isDisturbed: boolean,
): Promise<void> {
  const { oracle, producer, scene } = history
  const masters = (): string[] =>
    scene.brokerNames.flatMap((name) =>
      scene.sites.filter((one) => scene.masterOf(name, one)).map((one) => `${name} at ${one}`),
    )
  const before = masters()
  const wasReady = scene.brokerNames.every((name) =>
    scene.at(site).some((one) => one.brokerName === name && saysReady(one)),
  )
  const wasIncomplete = scene.at(site).some((one) => lacksReturned(history, one))
  const isCertain = wasReady && !isDisturbed && scene.cuts.size === 0
  if (await run()) {
    for (const name of scene.brokerNames) {
      const [master, rival] = [site, otherThan(site)].map((one) => scene.masterOf(name, one))
      // Skip broker names whose master was already at this site.
      if (before.includes(`${name} at ${site}`)) continue
      if (rival !== undefined || master === undefined || !(await producer.send(master, 1)))
        oracle.violate(
          { rule: 'one-writer', text: 'a switch has succeeded with' },
          `${masters().join()}`,
        )
    }
    return
  }
  // A ready status may be one poll old. The switch checks again, and may refuse a standby that lacks files that have just
  // returned at the primary.
  if (isCertain && !wasIncomplete)
    oracle.violate({ rule: 'truth', text: 'a ready site was not switched to' }, site)
  const isDamaged = scene.at(otherThan(site)).some((one) => one.services?.store.lacksRecords)
  const limitMs = NOTICE_MS + (isDamaged ? DAMAGED_LEADER_MS : 0)
  if (!(await scene.comes(() => before.every((one) => masters().includes(one)), limitMs)))
    oracle.violate(
      { rule: 'one-writer', text: 'a switch has failed with' },
      masters().join() || 'no master',
    )
}

function otherThan(site: SiteName): SiteName {
  return site === 'a' ? 'b' : 'a'
}
