// An operator who does what the product says. Each rule matches the words of a refusal or finding, never its cause.
import { type Check, examine } from '@apogee/admin'
import { Breach } from '@apogee/base/testing/breach'
import { BrokerConfig, checkStoppedStore, storeProblems } from '@apogee/broker'
import type { History } from './history.ts'
import { LOG_FILE_BYTES, type SiteName } from './layouts.ts'
import type { Server } from './server.ts'
import { mount } from './store-steps.ts'
import { ROOT } from './volume.ts'

const DOCTOR_TIMEOUT_MS = 2000
const DEFERRAL_MS = 70_000
const PLANNED_TRIES = 30

export interface Finding extends Check {
  readonly site: SiteName
  /** The message and the hint. */
  readonly text: string
}

type Remedy = (history: History, finding: Finding, match: RegExpExecArray) => Promise<unknown>

/** Runs `doctor` at both sites. Returns the problems, and the warnings about stored data. */
export async function doctor({ scene }: History): Promise<Finding[]> {
  const findings: Finding[] = []
  for (const site of scene.sites) {
    const now = (): number => scene.world.clock.wallMs()
    const deps = { admin: scene.admin(site), nameservers: scene.nameServersOf(site), now }
    for (const check of await examine({ ...deps, timeoutMs: DOCTOR_TIMEOUT_MS, ownHosts: [] })) {
      const isAboutData =
        check.status === 'warning' && ['damage', 'standby', 'replication'].includes(check.id)
      // The lone standby of a Raft group becomes a group of one, and this operator has no machines to add.
      const needsMachines = site === 'b' && check.message.includes('no in-sync follower')
      // A short retention was meant for a standby, and not for the master that it has become.
      const isPromoted = scene.ledger.has('short standby') && check.target.includes('/0 ')
      const isIntended =
        check.id === 'replica-log' && scene.ledger.has('early retention') && !isPromoted
      if ((check.status !== 'problem' && !isAboutData) || needsMachines || isIntended) continue
      findings.push({
        ...check,
        site,
        text: `${prefixOf(scene, check)}${check.message}: ${check.hint}`,
      })
      scene.trace.add('doctor', `${check.target} ${findings.at(-1)!.text}`)
    }
  }
  return findings
}

/** The operator knows that no other broker has a copy of what a former primary had not replicated. */
function prefixOf({ servers }: History['scene'], { damage, target }: Check): string {
  const server = servers.find(({ node }) => target.endsWith(node.address))
  const { ownFrom = -1 } = server?.services?.siteFile.state ?? {}
  return ownFrom >= 0 && (damage?.to ?? 0) > ownFrom ? 'is a former primary that ' : ''
}

/**
 * Follows the advice of all refusals, or else of one finding. Resolves to the findings, or to null after a refusal.
 * Unless `isLastResort`, the operator gives up no file that may still return.
 */
export async function followAdvice(
  history: History,
  isLastResort: boolean,
): Promise<Finding[] | null> {
  const { scene } = history
  const refusing = scene.servers.filter(({ refusal }) => refusal !== null)
  for (const server of refusing) {
    history.oracle.reported()
    await history.byOperator(() => remedyRefusal(server))
    server.resume()
  }
  if (refusing.length > 0) return null
  const findings = await doctor(history)
  history.oracle.checkFindings(findings)
  if (findings.some(({ text }) => text.includes('swap the roles'))) await swapRoles(history)
  const unseeded = findings.find(({ text }) => text.includes('all its brokers with empty stores'))
  if (isLastResort && unseeded !== undefined) await startAllEmpty(history, unseeded)
  if (isLastResort && (await followLogs(history, findings))) return findings
  const stuck = findings.find((one) => isLastResort && isStuckInLoss(history, one))
  const lastResorts =
    stuck === undefined ? LAST_RESORTS : [[STUCK, () => startEmpty(history, stuck)] as const]
  for (const [words, remedy] of [...REMEDIES, ...(isLastResort ? lastResorts : [])]) {
    const finding = findings.find(({ text }) => words.test(text))
    if (finding === undefined) continue
    scene.trace.add('operator', `follows ${words.source}`)
    await remedy(history, finding, words.exec(finding.text)!).catch((error: Error) => {
      if (error instanceof Breach) throw error
      scene.trace.add('operator', `fails: ${error.message}`)
    })
    break
  }
  return findings
}

/** Remembers the advice and the losses that a server has logged. */
export function readLog(history: History, fields: object): void {
  const { event, reason } = fields as { event?: string; reason?: unknown }
  if (event === 'messages_lost') history.scene.ledger.note('skipped loss')
  const [, id] = /if they do, start n(\d) with an empty store/.exec(String(reason)) ?? []
  if (id !== undefined) history.memberToEmpty = `a${id}`
}

/**
 * Follows the advice in the servers' logs, to which `doctor` refers when it cannot reach unregistered members. Resolves to
 * whether the logs had advice to follow.
 */
async function followLogs(history: History, findings: readonly Finding[]): Promise<boolean> {
  const { memberToEmpty, scene } = history
  history.memberToEmpty = null
  if (memberToEmpty === null || !findings.some(({ text }) => text.includes('check their logs')))
    return false
  if (scene.server(memberToEmpty).services?.outer.registeredCount !== 0) return false
  scene.trace.add('operator', `follows the log of ${memberToEmpty}`)
  await startEmpty(history, { target: scene.server(memberToEmpty).node.address })
  return true
}

const STUCK = /if it keeps logging replica_stuck/

/**
 * Whether the finding is about a stuck replica whose log ends inside a range that the operator has acknowledged as lost. A
 * replica that is stuck anywhere else fails the history.
 */
function isStuckInLoss(history: History, finding: Finding): boolean {
  if (!STUCK.test(finding.text)) return false
  const end = serverOf(history, finding).services?.store.maxPhysicalOffset ?? -1
  return history.scene.brokers
    .flatMap(({ values }) => values.acknowledgedLosses?.split(',') ?? [])
    .map((range) => range.split('-').map(Number))
    .some(([from, to]) => from! < end && end < to!)
}

function remedyRefusal(server: Server): void {
  const { code, message } = server.refusal!
  const { volume } = server
  const emptied = /empty the file (\S+)/.exec(message)?.[1]
  const blank = /missing files from (\S+) on, or create each as an empty file/.exec(message)?.[1]
  const tables = /move (?:both|it and its .bak file) away/.test(message)
    ? message.match(/\/store\/\S+\.json/g)
    : null
  // The operator starts the replicas at the end of the history.
  if (message.includes('start the slaves')) return
  if (server.unmounted !== null && /mount/.test(message)) mount(server)
  else if (emptied !== undefined) volume.write(emptied, Buffer.alloc(0))
  else if (blank !== undefined) volume.write(blank, Buffer.alloc(LOG_FILE_BYTES))
  else if (tables !== null)
    for (const path of tables.flatMap((one) => [one, `${one}.bak`])) volume.remove(path)
  else throw new Breach(`advice: the refusal of ${server.name} has no remedy: ${code} ${message}`)
}

function serverOf({ scene }: History, { target }: Pick<Finding, 'target'>): Server {
  return scene.servers.find(({ node }) => target.endsWith(node.address))!
}

function brokerNameOf({ target }: Finding): string {
  return /broker-[ab]/.exec(target)![0]
}

const restart: Remedy = (history, finding) =>
  history.scene.whileStopped(serverOf(history, finding), () => {})

/** The operator moves the store aside, so its messages are still somewhere, but no server can serve them. */
function startEmpty(history: History, finding: Pick<Finding, 'target'>): Promise<void> {
  const server = serverOf(history, finding)
  return history.scene.whileStopped(server, () => server.volume.remove(ROOT))
}

async function promoteStandby(history: History, finding: Finding): Promise<void> {
  const { scene } = history
  const isPrimary = (one: Server): boolean =>
    one.site !== finding.site && one.brokerName === brokerNameOf(finding) && !one.isDown
  const primary = scene.servers.filter(isPrimary)
  history.switchedNames.add(brokerNameOf(finding))
  await scene.stop(...primary)
  await history.switchTo(finding.site, true)
  for (const server of primary) server.resume()
}

/** A promoted broker that has lost its store is a standby again, by its settings. */
function hasOnlyStandbys({ scene }: History): boolean {
  const isStandby = ({ services }: Server): boolean => services?.siteFile.isStandby === true
  return scene.brokerNames.some((name) =>
    scene.brokers.every((one) => one.brokerName !== name || isStandby(one)),
  )
}

/** Does nothing unless only a standby that is configured as a slave has the messages. */
async function swapRoles(history: History): Promise<void> {
  const { scene } = history
  const isSeeded = ({ services }: Server): boolean => services?.siteFile.state.isSeeded === true
  const seeded = scene.brokers.filter(isSeeded)
  if (!hasOnlyStandbys(history) || seeded.length !== 1 || seeded[0]!.values.brokerRole !== 'SLAVE')
    return
  const pair = scene.at('a')
  const roles = pair.map(({ values: { brokerId = 0, brokerRole } }) => ({ brokerId, brokerRole }))
  await scene.stop(...pair)
  for (const server of pair) Object.assign(server.values, roles.pop())
  for (const server of pair) server.resume()
  await scene.calm()
}

/** Does nothing unless every log of the broker name is empty. */
async function startAllEmpty(history: History, finding: Finding): Promise<void> {
  const { scene } = history
  const all = scene.servers.filter(({ brokerName }) => brokerName === brokerNameOf(finding))
  if (!hasOnlyStandbys(history) || all.some(({ volume }) => volume.logFiles.length > 0)) return
  await scene.stop(...all)
  for (const server of all) server.volume.remove(ROOT)
  for (const server of all.filter(({ site }) => site === 'a')) server.values.standbyOf = ''
  for (const server of all) server.resume()
  scene.primary = 'a'
  await scene.calm()
}

const REMEDIES: readonly (readonly [RegExp, Remedy])[] = [
  [
    /resolve-divergence -b (\S+) --keep master` or/,
    (history, { site }, [, name]) => {
      history.scene.ledger.note('failover')
      return history.scene
        .admin(site)
        .divergences.resolve(name!, { keep: history.keepsMaster ? 'master' : 'slave' })
    },
  ],
  [
    /resolve-divergence -b (\S+) --keep (n\d)`(?: or `--keep (n\d))?/,
    (history, { site, text }, [, name, first, second]) => {
      history.oracle.checkSplitGroup(text)
      history.scene.ledger.note('failover')
      return history.scene
        .admin(site)
        .groupDivergences.resolve(name!, (history.keepsMaster ? null : second) ?? first!)
        .catch((error: Error) => {
          const [, target] = /^(\S+) returned .* move its store aside/.exec(error.message) ?? []
          if (target === undefined) throw error
          return startEmpty(history, { target })
        })
    },
  ],
  [
    /apogee broker accept-loss/,
    async (history, finding) => {
      const { scene } = history
      // The advice is for lost stores. A member with a damaged one defers to the others only for a while.
      const hasLeader = (): unknown => scene.masterOf(brokerNameOf(finding), finding.site)
      if (!scene.ledger.has('rollback') && (await scene.comes(hasLeader, DEFERRAL_MS))) return
      scene.ledger.note('failover')
      await scene
        .admin(finding.site)
        .raft.acceptLoss(brokerNameOf(finding))
        .catch((error: Error) => {
          const [, id] =
            /stop \S+\/n(\d), move its store aside, start it with an empty one/.exec(
              error.message,
            ) ?? []
          if (id === undefined) throw error
          return startEmpty(history, { ...finding, target: scene.server(`a${id}`).node.address })
        })
    },
  ],
  [
    /(To keep the standby's, stop the primary .*)?To keep the primary's, (?:start the standby with an empty store|run `apogee broker resolve-divergence -b (\S+))/,
    async (history, finding, [, maySwitch, name]) => {
      const { scene } = history
      scene.ledger.note('failover')
      // After one switch, the side that the operator keeps is the primary.
      const switches =
        maySwitch !== undefined &&
        !history.keepsMaster &&
        !history.switchedNames.has(brokerNameOf(finding))
      if (switches) await promoteStandby(history, finding)
      else if (name === undefined) await startEmpty(history, finding)
      else await scene.admin(finding.site).divergences.resolve(name, { keep: 'master' })
    },
  ],
  [
    /Add standbyOf to the settings of the wrong broker, restart it/,
    async ({ scene }, finding) => {
      // Site b has that setting already.
      const wrong = scene.at('a').filter(({ brokerName }) => brokerName === brokerNameOf(finding))
      await scene.stop(...wrong)
      for (const server of wrong) server.values.standbyOf = scene.nameServersOf('b').join()
      for (const server of wrong) server.resume()
      scene.primary = 'b'
    },
  ],
  [
    /`apogee standby switch` to make this site the primary/,
    (history) => {
      const { primary } = history.scene
      // A refused switch suggests --accept-loss. The operator adds that flag if nothing else helps.
      if (++history.advisedSwitches > PLANNED_TRIES) return history.switchTo(primary, true)
      if (!hasOnlyStandbys(history)) return history.switchTo(primary, false)
      return history.switchTo(primary === 'a' ? 'b' : 'a', true)
    },
  ],
  [
    /run `apogee standby resend`/,
    async (history, { site }) => {
      const { oracle, producer, scene } = history
      if (hasOnlyStandbys(history)) await history.switchTo(site, true)
      scene.ledger.note('resent')
      for await (const { problems, records } of scene.admin(site).standby.resend()) {
        for (const { message } of problems) {
          const [, name, topic] = /^(\S+) .* has no topic ([^\s:]+)/.exec(message) ?? []
          if (topic !== undefined) await producer.createTopic(scene.masterOf(name!)!, topic)
          if (message.includes('damaged bytes')) oracle.reported()
        }
        const outcomes = records.map(({ message, status }) => `${message.msgId} ${status}`)
        scene.trace.add(
          'resend',
          [...outcomes, ...problems.map(({ message }) => message)].join(', '),
        )
      }
    },
  ],
  [
    /is a standby at both sites.* run `apogee standby switch --accept-loss( -n)?/,
    (history, { site }, [, isThere]) =>
      history.switchTo((site === 'a') === (isThere === undefined) ? 'a' : 'b', true),
  ],
  [
    /add standbyOf=(\S+) to the settings of each broker at the standby site/,
    async ({ scene }, { site, text }, [, nameServers]) => {
      const isHere = text.startsWith('is a standby')
      const servers = scene.servers.filter((one) => (one.site === site) === isHere)
      // In a half-switched cluster, the setting would make the other names standbys too.
      const names = servers
        .filter(({ services }) => services?.siteFile.isStandby)
        .map(({ brokerName }) => brokerName)
      for (const server of servers.filter(({ brokerName }) => names.includes(brokerName)))
        await scene.whileStopped(server, () => {
          server.values.standbyOf = nameServers!
        })
    },
  ],
  [
    /copy the commit log files before offset (\d+) from (\S+) into its store/,
    (history, finding, [, end, address]) => {
      const server = serverOf(history, finding)
      const { volume } = serverOf(history, { target: address! })
      const paths = volume.logFiles.filter((path) => Number(path.slice(-20)) < Number(end))
      return history.scene.whileStopped(server, () => {
        for (const path of paths) server.volume.copyFrom(volume, path)
      })
    },
  ],
  [
    /kept them as (.*): repeat any missing changes with the admin commands, and delete these files/,
    (history, finding) => {
      const { volume } = serverOf(history, finding)
      for (const path of volume.filesIn(`${ROOT}/config`))
        if (path.includes('.rejected')) volume.remove(path)
      return Promise.resolve()
    },
  ],
]

const acknowledge: Remedy = async (history, finding, [, range]) => {
  const { node, values } = serverOf(history, finding)
  values.acknowledgedLosses = [values.acknowledgedLosses ?? [], range].flat().join()
  const setting = new Map([['acknowledgedLosses', values.acknowledgedLosses]])
  await history.scene.admin(finding.site).brokers.setConfig({ brokerAddr: node.address }, setting)
}

const LAST_RESORTS: readonly (readonly [RegExp, Remedy])[] = [
  [
    /to clear this finding, run `apogee broker set-config acknowledgedLosses (\d+-\d+)/,
    acknowledge,
  ],
  [/^is a former primary.* acknowledgedLosses (\d+-\d+)/, acknowledge],
  [/a restart of the broker clears this finding|missing changes, and restart the broker/, restart],
  [
    /If that site is lost, run `apogee standby switch --accept-loss`/,
    async (history, { site }) => {
      if (hasOnlyStandbys(history)) await history.switchTo(site, true)
    },
  ],
  [
    /^is a standby that is not ready[^:]*: it has deleted messages .* move its store aside/,
    // Nobody knows yet whether the primary's copy of the rest is intact.
    (history, finding) => history.byOperator(() => startEmpty(history, finding)),
  ],
  [
    /stop n(\d), move its store aside, and start it with an empty one/,
    (history, { site }, [, id]) =>
      startEmpty(history, { target: history.scene.server(`${site}${id}`).node.address }),
  ],
  [/start it with an empty one|restart it as an Apogee replica with an empty store/, startEmpty],
]

/** Runs `config check` and `store check` on a stopped server, and follows their advice. */
export async function followOfflineAdvice(history: History, server: Server): Promise<void> {
  const { scene } = history
  const { volume } = server
  if (!volume.disk.exists(ROOT)) return
  const problems = storeProblems(BrokerConfig.of(server.values), volume.disk).filter(
    ({ severity }) => severity !== 'info',
  )
  const job = { clock: scene.world.clock, disk: volume.disk, root: ROOT }
  const { damage } = await checkStoppedStore(job)
  history.oracle.checkAlarms([
    ...problems.map(({ message }) => message),
    ...damage.map(({ file, problem }) => `${file} ${problem}`),
  ])
  for (const { message } of problems) {
    scene.trace.add('config check', message)
    const unknown = /unknown file "(.*)".*move it out of the store/.exec(message)?.[1]
    if (unknown !== undefined) volume.remove(`${ROOT}/${unknown}`)
  }
  if (damage.some(({ repair }) => repair === 'rebuild')) volume.remove(`${ROOT}/consumequeue`)
}
