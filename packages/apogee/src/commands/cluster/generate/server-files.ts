// The configuration and units of a machine's NameServer, brokers and proxy.
import { hostAndPort } from '@apogee/remoting'
import { accessSettings } from '../../../secure/secure-files.ts'
import { USUAL_NAMESRV_PORT } from '../cluster-plan.ts'
import { confText, layoutLines } from '../conf-lines.ts'
import { reachedAt } from '../node-folders.ts'
import {
  type Broker,
  clientPortOf,
  type Layout,
  type Machine,
  nameserversOf,
  roleOf,
} from './layout.ts'
import {
  CONF_DIR,
  type MachineFile,
  type MachinePart,
  SECRETS_DIR,
  type Shipped,
  TLS_DIR,
  textOf,
  UNIT_DIR,
} from './machine-file.ts'

interface Server {
  readonly unit: string
  readonly confName: string
  readonly conf: string
  readonly flags: readonly string[]
}

const TLS_FLAGS = [
  `--tls-cert ${TLS_DIR}/server.pem`,
  `--tls-key ${TLS_DIR}/server.key`,
  `--tls-peer-ca ${TLS_DIR}/ca.pem`,
  '--tls-mode enforcing',
]

export function serverFiles(layout: Layout, machine: Machine, shipped: Shipped): MachinePart {
  const servers = [
    ...(machine.hasNamesrv ? [namesrv(layout)] : []),
    ...machine.brokers.map((one) => broker(layout, machine, one)),
    ...(machine.hasProxy ? [proxy(layout, machine)] : []),
  ]
  const byTemplate = Map.groupBy(servers, ({ unit }) => `${unit.replace(/@.*/, '@')}.service`)
  const files = [...byTemplate].map(
    ([name, instances]): MachineFile => ({
      path: `${UNIT_DIR}/${name}`,
      text: shipped(`systemd/${name}`),
      readers: instances.map(({ unit }) => unit),
    }),
  )
  for (const { conf, confName, flags, unit } of servers) {
    files.push({ path: `${CONF_DIR}/${confName}`, text: conf, readers: [unit] })
    const all = [...flags, ...commonFlags(layout)]
    if (all.length === 0) continue
    const text = textOf(['[Service]', `Environment="APOGEE_UNIT_OPTIONS=${all.join(' ')}"`])
    files.push({ path: `${UNIT_DIR}/${unit}.service.d/generated.conf`, text, readers: [unit] })
  }
  return { files, units: servers.map(({ unit }) => unit) }
}

function commonFlags({ bindAddress, options }: Layout): string[] {
  return [
    ...(bindAddress === '0.0.0.0' ? [] : [`--http-host ${bindAddress}`]),
    ...(options.tlsCert === undefined ? [] : TLS_FLAGS),
  ]
}

function accessLines({ options }: Layout): string[] {
  return options.secure
    ? accessSettings(SECRETS_DIR).map(([key, value]) => `${key} = ${value}`)
    : []
}

function namesrv(layout: Layout): Server {
  const conf = confText([
    '# A NameServer.',
    `listenPort = ${USUAL_NAMESRV_PORT}`,
    `bindAddress = ${layout.bindAddress}`,
    'kvConfigPath = /var/lib/apogee/namesrv/kvConfig.json',
    ...accessLines(layout),
  ])
  return { unit: 'apogee-namesrv', confName: 'namesrv.conf', conf, flags: [] }
}

function broker(layout: Layout, machine: Machine, own: Broker): Server {
  const { options, sets, shape, standbys } = layout
  const { brokerName, brokerRole, httpPort } = own.broker
  const members = sets.find(([first]) => first!.broker.brokerName === brokerName)!
  const standby = standbys.filter((one) => one.broker.brokerName === brokerName)
  const isRaft = brokerRole === 'DLEDGER'
  // A Raft member always accepts connections from the hosts in dLegerPeers.
  const peers = (isRaft ? standby : [...members, ...standby]).filter(
    (one) => one !== own && !one.broker.isWitness && !own.broker.isWitness,
  )
  const reached = members.map((one) => ({ ...one, host: reachedAt(one.host) }))
  const usual = [
    `# The ${roleOf(own.broker)} of ${brokerName}, on the machine ${own.host}.`,
    ...layoutLines(own.broker, reached, standby.length > 0),
    `bindAddress = ${layout.bindAddress}`,
    `brokerIP1 = ${own.host}`,
    `namesrvAddr = ${nameserversOf(layout, machine.isStandby)}`,
    ...(machine.isStandby ? [`standbyOf = ${nameserversOf(layout, false)}`] : []),
    ...(peers.length > 0 ? [`haAllowedPeers = ${peers.map(({ host }) => host).join(',')}`] : []),
    // A single group needs no preferred leader, which would cause a second election after each restart.
    ...(isRaft && sets.length > 1 ? ['preferredLeaderId = n0'] : []),
    ...(own.virtualAddress === null
      ? []
      : [`dLegerClientAddress = ${hostAndPort(own.virtualAddress, clientPortOf(own.broker))}`]),
    ...accessLines(layout),
  ]
  // A message that has only one copy is synced before it is acknowledged.
  const flush = shape.slaves === 0 ? [{ key: 'flushDiskType', value: 'SYNC_FLUSH' }] : []
  return {
    unit: `apogee-broker@${brokerName}`,
    confName: `${brokerName}.conf`,
    // A # inside a line is part of a value, and must not look like a comment.
    conf: confText(usual, [...flush, ...options.set]).replaceAll(/(?<!^)#/gm, '\\#'),
    flags: [`--http-port ${httpPort}`],
  }
}

function proxy(layout: Layout, { isStandby }: Machine): Server {
  const { proxyAddress, proxyPort, secure } = layout.options
  const access = Object.fromEntries(accessSettings(SECRETS_DIR))
  const settings = {
    proxyMode: 'CLUSTER',
    namesrvAddr: nameserversOf(layout, isStandby),
    bindAddress: layout.bindAddress,
    grpcServerPort: proxyPort,
    remotingListenPort: proxyPort,
    ...(proxyAddress !== undefined && { remotingAccessAddr: reachedAt(proxyAddress) }),
    ...(secure && {
      authenticationEnabled: true,
      authorizationEnabled: true,
      innerClientAuthenticationCredentials: access['innerClientAuthenticationCredentials'],
    }),
  }
  const conf = `${JSON.stringify(settings, null, 2)}\n`
  return { unit: 'apogee-proxy', confName: 'rmq-proxy.json', conf, flags: [] }
}
