// The effect of each command on a cluster with two sites. A test fails for a command that is missing here.
import { shellWord } from '@apogee/base'
import { tryEach } from '../../operations/answers.ts'
import { ORDER_NAMESPACE } from '../../operations/namesrv-operations.ts'
import { atSite, type OtherSite } from '../../operations/standby/other-site.ts'
import { readSite } from '../../operations/standby/sites.ts'
import type { AdminCommand, CommandContext, OptionValues } from '../command.ts'

export interface SiteFacts extends OtherSite {
  readonly context: CommandContext
  readonly options: OptionValues
  /** Returns the same command for the other site, with `changes` to its options. */
  readonly again: (changes?: OptionValues) => string
}

/** Returns what remains to be done at the other site after a command has succeeded; null if nothing does. */
export type Remainder = (facts: SiteFacts) => string | null | Promise<string | null>

/**
 * `none`: the command changes nothing. `copied`: its change is replicated to the other site. `both`: it acts on both sites.
 * `local`: it concerns only this site or one server.
 */
export type SiteEffect = 'none' | 'copied' | 'both' | 'local' | Remainder

/** Settings that describe one server or site, so that the other site must not get their values. */
const LOCAL_SETTING =
  /^(?:brokerIP\d|listenPort|advertisedPort|externalAddress|namesrvAddr|standbyOf|zone|dLeger.*|preferredLeaderId|haAllowedPeers|haMasterAddress|acknowledgedLosses|startAcceptSendRequestTimeStamp)$/
/** A standby inherits these settings from its primary, unless they are set on the standby. */
const INHERITED_SETTING = /^(?:fileReservedTime|deleteWhen)$/

function repeat(...commands: string[]): string {
  return `The other site does not copy this change. Unless it has it already, run ${commands.join(' and ')}`
}

const repeated: Remainder = ({ again }) => repeat(again())

async function brokerSetting({
  again,
  context,
  options,
  ownRole,
}: SiteFacts): Promise<string | null> {
  const key = String(options['key'])
  if (LOCAL_SETTING.test(key)) return null
  // A read-only standby would not be ready.
  if (key === 'brokerPermission')
    return 'The other site keeps its own brokerPermission, which applies after a switch'
  if (ownRole === 'standby' && INHERITED_SETTING.test(key))
    return `This standby no longer takes ${key} from its primary`
  const commands =
    options['brokerAddr'] === undefined
      ? [again({ updateAllBroker: true })]
      : (await counterparts(context, options['brokerAddr'])).map((brokerAddr) =>
          again({ brokerAddr }),
        )
  if (commands.length === 0)
    return `The other site does not copy this change: set ${key} on its brokers of this name too`
  if (!INHERITED_SETTING.test(key)) return repeat(...commands)
  return `A standby takes ${key} from its primary. If its own settings have it, run ${commands.join(' and ')}`
}

/** Returns the addresses of the other site's brokers with the same broker name as the one at `address`. */
async function counterparts({ transport }: CommandContext, address: unknown): Promise<string[]> {
  const { results } = await tryEach(['site'], String, () => readSite(transport, {}))
  const brokers = results.flatMap((site) => site.brokers)
  const name = brokers.find((one) => one.address === address)?.brokerName
  const sites = brokers.flatMap(({ brokerName, site }) => (brokerName === name && site ? site : []))
  return [
    ...new Set(
      sites.flatMap(({ source, standbys }) => source ?? standbys.map((one) => one.address)),
    ),
  ]
}

function entry({ again, ownRole }: SiteFacts, isCopied: boolean): string | null {
  return isCopied && ownRole === 'primary' ? null : repeat(again())
}

const newMember: Remainder = ({ nameservers }) =>
  `Each site has its own members. A new one needs the other site in haAllowedPeers, and the other site's firewall and haAllowedPeers must admit it. Then check ${atSite('standby status', nameservers)}`

const lostMessages: Remainder = ({ nameservers, ownRole }) =>
  ownRole === 'standby'
    ? null
    : `The standby may have messages that the primary now lacks. Run ${atSite('doctor', nameservers)}, which says how to keep them`

/** Users are copied, but every server signs with the password in its own settings. */
async function serverPassword({
  context,
  nameservers,
  options,
}: SiteFacts): Promise<string | null> {
  const user = String(options['user'])
  const { results } = await tryEach(['site'], String, () => context.admin.access.status())
  const servers = results.flatMap((one) => one.results)
  if (!servers.some(({ status }) => status.innerUser === user)) return null
  const check = atSite('standby status', nameservers)
  return options['finish'] === true
    ? `A server of the other site that still has the old password of ${user} is now cut off. Check ${check}`
    : `The servers of the other site sign as ${user} too. Give them the same innerClientAuthenticationCredentials and restart them, or they will be cut off. Then check ${check}`
}

const all = (effect: SiteEffect, names: Record<string, string>): [string, SiteEffect][] =>
  Object.entries(names).flatMap(([noun, verbs]) =>
    verbs.split(' ').map((verb): [string, SiteEffect] => [`${noun} ${verb}`, effect]),
  )

/** By `commandKey`. */
export const SITE_EFFECTS: ReadonlyMap<string, SiteEffect> = new Map([
  ...all('none', {
    cluster: 'list replicas events can-stop',
    standby: 'status unreplicated',
    broker: 'status replication epochs members get-config consume-stats',
    topic: 'list describe route stats clusters allocate traffic queue-entries',
    group: 'list describe lag why clients status monitor',
    message: 'find show resend print trace decode-id',
    dlq: 'list',
    producer: 'clients list',
    client: 'list',
    kv: 'get list',
    namesrv: 'get-config',
    metadata: 'export',
    export: 'metadata configs metrics',
    access: 'check status audit',
    user: 'list show',
    acl: 'list show',
    admin:
      'topicList consumerProgress getConsumerStatus printMsgByQueue queryMsgByUniqueKey queryMsgByKey queryMsgByOffset producer',
  }),
  ...all('copied', {
    cluster: 'rt',
    broker: 'send-status',
    topic: 'create create-list delete perm',
    group: 'create create-list delete reset-offset skip skip-message clone-offset',
    message: 'send check-rt consume',
    dlq: 'resend resolve',
    metadata: 'apply',
    access: 'grant revoke import',
    user: 'create delete copy',
    acl: 'set delete copy',
    admin: 'setConsumeMode resetOffsetByTime queryMsgById createAcl',
  }),
  ...all('both', { standby: 'switch undo resend', broker: 'retire' }),
  ...all('local', {
    standby: 'forget',
    // A switch restarts the brokers, which ends a drain.
    broker: 'lead undrain clean-expired-queues delete-expired-log clean-unused-topics',
  }),
  ...all(repeated, { namesrv: 'set-config', kv: 'delete', access: 'enforce' }),
  ...all(newMember, { broker: 'add-member set-members' }),
  ...all(lostMessages, { broker: 'accept-loss resolve-divergence' }),
  ...all(serverPassword, { access: 'rotate', user: 'update' }),
  ['broker set-config', brokerSetting],
  [
    'broker remove-member',
    () => 'Each site has its own members, so those of the other site are unchanged',
  ],
  [
    'broker drain',
    ({ nameservers, options }) =>
      `A switch ends this drain. To continue it, run ${atSite(`broker drain ${shellWord(String(options['brokerName']))}`, nameservers)} after the switch`,
  ],
  ['kv put', (facts) => entry(facts, facts.options['namespace'] === ORDER_NAMESPACE)],
  [
    'topic order-conf',
    (facts) =>
      facts.options['method'] === 'get' ? null : entry(facts, facts.options['method'] === 'put'),
  ],
])

/** Returns `noun verb`, or `admin NAME` for a command that only has mqadmin's form. */
export function commandKey({ name, path }: Pick<AdminCommand, 'name' | 'path'>): string {
  return path?.join(' ') ?? `admin ${name}`
}
