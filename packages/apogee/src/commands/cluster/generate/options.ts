// The options of a generated cluster: merged with those of the previous run, and checked.
import { isIP } from 'node:net'
import { brokerConfigTable } from '@apogee/broker'
import { hostAndPort, parseAddress } from '@apogee/remoting'
import { type ClusterShape, clusterShape, modeNamed } from '../cluster-plan.ts'
import type { Setting } from '../conf-lines.ts'
import { canonicalHost, invalid, isLoopback } from './hosts.ts'

/** The options as given on the command line and saved for the next run. */
export interface GivenOptions {
  readonly mode?: string
  readonly hosts?: readonly string[]
  readonly masters?: number
  readonly slaves?: number
  readonly witness?: boolean
  readonly virtualAddresses?: readonly string[]
  readonly standbyHosts?: readonly string[]
  readonly ipv6?: boolean
  readonly secure?: boolean
  readonly tlsCert?: string
  readonly tlsKey?: string
  readonly tlsPeerCa?: string
  readonly proxyPort?: number
  readonly proxyAddress?: string
  readonly backupDir?: string
  readonly backupHost?: string
  readonly set?: readonly Setting[]
}

type Lists = 'hosts' | 'virtualAddresses' | 'standbyHosts' | 'set'

/** Checked options, with hosts in their canonical form. */
export type Options = GivenOptions & Required<Pick<GivenOptions, 'mode' | Lists>>

const HOSTS_MAX = 256
/** Entries of the output directory that a host's directory must not replace. */
const RESERVED_NAMES = new Set(['secrets', 'readme.md', 'cluster.json'])
/** Settings that differ between brokers, or that other generated files depend on. */
const LAYOUT_KEY =
  /^(?:broker(?:Name|Id|Role|IP[12])|\w+Port|externalAddress|httpHost|bindAddress|namesrvAddr|standbyOf|storePath\w+|enableDLegerCommitLog|dLeger(?:Group|Peers|SelfId|Witnesses|ClientAddress))$/

/** Returns the options of this run. An omitted option keeps its previous value. Throws CLUSTER_OPTION_INVALID. */
export function resolveOptions(given: GivenOptions, previous: Options | null): Options {
  const merged = { ...previous, ...given }
  if (merged.mode === undefined || merged.hosts === undefined) {
    throw invalid('a new cluster requires --mode and --hosts')
  }
  const canonical = (option: string, texts: readonly string[] = []): string[] =>
    texts.map((text) => canonicalHost(option, text))
  const hosts = canonical('--hosts', merged.hosts)
  const settings = [...(previous?.set ?? []), ...(given.set ?? [])]
  const options: Options = {
    ...merged,
    mode: modeNamed(merged.mode),
    hosts,
    standbyHosts: canonical('--standby-hosts', merged.standbyHosts),
    virtualAddresses: canonical('--virtual-addresses', merged.virtualAddresses),
    set: [...new Map(settings.map((setting) => [setting.key, setting])).values()],
    ...backupOptions(merged, hosts),
    ...proxyOptions(merged),
  }
  checkHosts(options)
  checkTlsOptions(options)
  for (const setting of options.set) checkSetting(setting)
  if (previous !== null) checkOnlyAdds(previous, options)
  return options
}

/** Returns the roles in each replica set. The result's `masters` and `nameservers` fields do not apply. */
export function shapeOf(options: Options): ClusterShape {
  return clusterShape(options.mode, options)
}

function backupOptions({ backupDir, backupHost }: GivenOptions, hosts: string[]): GivenOptions {
  if (backupDir === undefined) {
    if (backupHost !== undefined) throw invalid('--backup-host requires --backup-dir')
    return {}
  }
  if (!/^(?:\/\w[\w.-]*)+\/?$/.test(backupDir)) {
    throw invalid(
      `--backup-dir ${JSON.stringify(backupDir)}: must be an absolute path of letters, digits, ".", "-" and "_"`,
    )
  }
  if (/^\/(?:var\/lib\/apogee|etc\/apogee|tmp|var\/tmp)(?:\/|$)/.test(backupDir)) {
    throw invalid(
      `--backup-dir ${backupDir}: must not be a temporary directory or one of the servers'`,
    )
  }
  const host = canonicalHost('--backup-host', backupHost ?? hosts.at(-1)!)
  if (!hosts.includes(host)) throw invalid(`--backup-host ${host}: must be one of --hosts`)
  return { backupDir: backupDir.replace(/\/$/, ''), backupHost: host }
}

function proxyOptions({ proxyAddress, proxyPort }: GivenOptions): GivenOptions {
  if (proxyAddress === undefined) return {}
  if (proxyPort === undefined) throw invalid('--proxy-address requires --proxy-port')
  const parsed = parseAddress(proxyAddress)
  if (parsed?.port === 0) throw invalid(`--proxy-address ${proxyAddress}: the port must not be 0`)
  const host = canonicalHost('--proxy-address', parsed?.host ?? proxyAddress)
  return { proxyAddress: parsed === null ? host : hostAndPort(host, parsed.port) }
}

function checkHosts({ hosts, mode, standbyHosts, virtualAddresses }: Options): void {
  const all = [...hosts, ...standbyHosts, ...virtualAddresses]
  if (hosts.length + standbyHosts.length > HOSTS_MAX) {
    throw invalid(`a cluster can have at most ${HOSTS_MAX} hosts`)
  }
  for (const [index, host] of all.entries()) {
    if (all.indexOf(host) !== index) throw invalid(`${host} is listed twice`)
    if (RESERVED_NAMES.has(host)) {
      throw invalid(
        `${host} is also a name in the output directory`,
        'use its full name or address',
      )
    }
    if (all.length > 1 && isLoopback(host)) {
      throw invalid(`${host} is a loopback address, which the other machines cannot reach`)
    }
  }
  const name = virtualAddresses.find((address) => isIP(address) === 0)
  if (name !== undefined) throw invalid(`--virtual-addresses: ${name} must be an IP address`)
  if (virtualAddresses.length > 0 && mode !== 'raft') {
    throw invalid('--virtual-addresses requires --mode raft')
  }
}

function checkTlsOptions({ tlsCert, tlsKey, tlsPeerCa }: Options): void {
  const { length } = [tlsCert, tlsKey, tlsPeerCa].filter((path) => path !== undefined)
  if (length === 1 || length === 2) {
    throw invalid('--tls-cert, --tls-key and --tls-peer-ca must be used together')
  }
}

function checkSetting({ key, value }: Setting): void {
  if (!/^[a-z][\w.]*$/i.test(key) || /\p{Cc}/u.test(value)) {
    throw invalid(`--set ${JSON.stringify(key)}: must be a setting's name and a value of one line`)
  }
  if (key === 'authenticationEnabled') {
    throw invalid(`--set ${key}: access control also needs secrets`, 'use --secure instead')
  }
  if (LAYOUT_KEY.test(key)) {
    throw invalid(
      `--set ${key}: the layout determines this setting`,
      'edit the generated files instead',
    )
  }
  const { problem } = brokerConfigTable.check(key, value)
  if (problem !== null) throw invalid(`--set ${key}: ${problem.message}`)
}

/** Regenerating files cannot move or remove the messages that running servers store. */
function checkOnlyAdds(previous: Options, options: Options): void {
  const hint =
    'to change a running cluster, see "Changing a cluster" in the manual; for a new one, use another --out'
  const [before, after] = [shapeOf(previous), shapeOf({ ...options, masters: 1 })]
  for (const key of ['mode', 'witness', 'slaves'] as const) {
    if (before[key] === after[key]) continue
    throw invalid(`--${key} cannot change from ${before[key] ?? false} to ${after[key]}`, hint)
  }
  const lists = { '--hosts': 'hosts', '--standby-hosts': 'standbyHosts' } as const
  for (const [option, key] of Object.entries(lists)) {
    const missing = previous[key].find((host) => !options[key].includes(host))
    if (missing !== undefined) throw invalid(`${option} must still list ${missing}`, hint)
  }
  if (previous.backupHost !== undefined && previous.backupHost !== options.backupHost) {
    throw invalid(
      `--backup-host cannot change from ${previous.backupHost}`,
      'its timers and backups would stay behind; to back up from another machine too, run `apogee backup` there',
    )
  }
  const moved = previous.virtualAddresses.find((one, at) => options.virtualAddresses[at] !== one)
  if (moved !== undefined) {
    throw invalid(
      `--virtual-addresses must keep ${moved} in its place`,
      'add new addresses at the end',
    )
  }
}
