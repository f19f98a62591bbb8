// The README.md of a generated cluster.
import { shellWord } from '@apogee/base'
import { hostAndPort } from '@apogee/remoting'
import { GRPC_OFFSET } from '../cluster-plan.ts'
import { directoryOf } from './hosts.ts'
import { routerIds } from './keepalived-files.ts'
import {
  type Layout,
  type Machine,
  nameserversOf,
  type PortUse,
  portsOf,
  roleOf,
} from './layout.ts'
import { SECRETS_DIR, TLS_DIR, textOf } from './machine-file.ts'

const PORT_COLUMNS: readonly (readonly [title: string, uses: readonly PortUse[]])[] = [
  ['From applications and servers', ['namesrv', 'broker', 'virtual', 'grpc', 'proxy']],
  ['From servers', ['replication']],
  ['From monitoring and the console', ['http']],
]

export function page(layout: Layout): string {
  return textOf([
    `# Apogee cluster: ${layout.shape.mode}`,
    '',
    ...table(
      ['Machine', 'Directory', 'Runs'],
      layout.machines.map((one) => [
        one.host,
        `\`${directoryOf(one.host)}/\``,
        serversOf(layout, one),
      ]),
    ),
    ...section('Install', install(layout)),
    ...section('Open these TCP ports', ports(layout)),
    ...section('Connect applications', bullets(addresses(layout))),
    ...section('What it survives', bullets([...survival(layout), ...disasters(layout)])),
    ...section('Change it', [
      'Keep this directory. To add hosts, masters or features, run `apogee cluster generate` with the same `--out`',
      'and the new options. Then repeat the installation on the machines that it lists.',
    ]),
  ])
}

function section(title: string, lines: readonly string[]): string[] {
  return ['', `## ${title}`, '', ...lines]
}

function bullets(lines: readonly string[]): string[] {
  return lines.map((line) => `- ${line}`)
}

function table(titles: readonly string[], rows: readonly (readonly string[])[]): string[] {
  return [titles, titles.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`)
}

function serversOf({ options }: Layout, machine: Machine): string {
  return [
    ...(machine.hasNamesrv ? [machine.isStandby ? 'NameServer (standby site)' : 'NameServer'] : []),
    ...machine.brokers.map(({ broker }) => `${broker.brokerName} (${roleOf(broker)})`),
    ...(machine.hasProxy ? ['proxy'] : []),
    ...(machine.host === options.backupHost ? ['backups'] : []),
  ].join(', ')
}

function install(layout: Layout): string[] {
  const { hosts, secure, tlsCert, virtualAddresses } = layout.options
  const [first] = hosts as [string]
  const target = hostAndPort(first, 0).replace(/0$/, 'apogee-cluster/')
  const context = [
    `apogee context add production -n ${shellWord(nameserversOf(layout, false))} --replace --use`,
    ...(secure ? [`--access-key admin --secret-key-file ${SECRETS_DIR}/admin.password`] : []),
    ...(tlsCert === undefined ? [] : [`--tls-ca ${TLS_DIR}/ca.pem`]),
  ]
  return [
    `1. On each machine, install Apogee so that \`/usr/local/bin/apogee\` runs it${virtualAddresses.length > 0 ? ', and the package `keepalived`' : ''}.`,
    '   Mount its data disk at `/var/lib/apogee`.',
    '2. Copy each directory to its machine, and run its script. For example:',
    '',
    '   ```sh',
    `   ssh ${first} mkdir -p -m 700 apogee-cluster`,
    `   scp -rp ${directoryOf(first)}/* ${shellWord(target)}`,
    `   ssh -t ${first} sudo sh apogee-cluster/install.sh`,
    '   ```',
    '',
    '3. When all machines are installed, check the cluster as root on one of them:',
    '',
    '   ```sh',
    `   ${context.join(' \\\n     ')}`,
    '   apogee doctor',
    '   ```',
  ]
}

function ports(layout: Layout): string[] {
  const rows = layout.machines.map((machine) => {
    const all = portsOf(layout, machine).sort((a, b) => a[1] - b[1])
    const cells = PORT_COLUMNS.map(([, uses]) => all.filter(([use]) => uses.includes(use)))
    return [machine.host, ...cells.map((cell) => cell.map(([, port]) => port).join(', ') || 'None')]
  })
  const ids = [...routerIds(layout.options.virtualAddresses)].map(([ip, id]) => `${id} for ${ip}`)
  const vrrp = [
    '',
    'Also allow VRRP (IP protocol 112, multicast) between the machines, which must share a subnet. Most clouds block it.',
    `No other VRRP router there may use these IDs: ${ids.join(', ')}.`,
  ]
  return [
    ...table(['Machine', ...PORT_COLUMNS.map(([title]) => title)], rows),
    ...(ids.length > 0 ? vrrp : []),
  ]
}

function addresses(layout: Layout): string[] {
  const { proxyAddress, proxyPort, secure, tlsCert } = layout.options
  const lines = [`NameServer address: \`${nameserversOf(layout, false)}\``]
  if (proxyPort === undefined) {
    const endpoints = layout.sets[0]!.filter(({ broker }) => !broker.isWitness).map(
      ({ broker, host, virtualAddress }) =>
        hostAndPort(virtualAddress ?? host, broker.port + GRPC_OFFSET),
    )
    lines.push(`Endpoint for the gRPC SDKs: \`${[...new Set(endpoints)].join(';')}\``)
  } else {
    const proxies = nameserversOf(layout, false, proxyPort)
    const address =
      proxyAddress === undefined
        ? `\`${proxies}\``
        : `\`${proxyAddress}\`, a TCP load balancer that you point at \`${proxies}\``
    lines.push(`Through the proxies, as the NameServer address or the gRPC endpoint: ${address}`)
  }
  lines.push(
    secure
      ? 'Create a user for each application with `apogee access grant`. The first password of `admin` is in `secrets/admin.password`.'
      : '**Access control is off:** anyone who reaches these ports can read, write and delete. `--secure` enables it.',
  )
  if (tlsCert !== undefined) lines.push('Clients must use TLS.')
  return lines
}

function survival(layout: Layout): string[] {
  const { mode } = layout.shape
  if (mode === 'raft') return raftSurvival(layout)
  const flush = layout.options.set.find(({ key }) => key === 'flushDiskType')?.value
  const isSynced = flush === undefined ? layout.shape.slaves === 0 : /^SYNC/i.test(flush.trim())
  const masterHosts = new Set(layout.sets.map(([master]) => master!.host))
  const sends =
    masterHosts.size > 1
      ? 'sends go to the other masters (some fail until clients refresh their routes)'
      : 'sends fail'
  const down = `While a master's machine is down, ${sends}, and`
  const power = isSynced
    ? 'A crash or power failure loses no acknowledged message.'
    : 'A crash of a broker loses no acknowledged message. A power failure of all its copies can lose the last 500 ms.'
  if (layout.shape.slaves === 0) {
    return [
      power,
      `${down} its unread messages wait for it.`,
      '**A lost disk loses its messages**, because each has one copy.',
    ]
  }
  return [
    power,
    `${down} consumers read from its slave. Promoting a slave is manual.`,
    mode === 'sync-replica'
      ? 'The loss of one machine or disk loses no message that got `SEND_OK`. While a master has no slave, its sends return `SLAVE_NOT_AVAILABLE`.'
      : "**The loss of a master's machine or disk can lose its latest messages**, which its slave has not copied yet.",
  ]
}

function raftSurvival({ options, sets, shape }: Layout): string[] {
  const spare = Math.floor((sets[0]!.length - 1) / 2)
  if (spare === 0) {
    return [
      'A lost disk loses no acknowledged message, but **sends fail while either member is down**.',
    ]
  }
  const machines = spare === 1 ? 'any one machine' : `any ${spare} machines`
  return [
    `The loss of ${machines}: a new leader is elected, with every acknowledged message. If more members of a group are down, it rejects sends.`,
    ...(shape.witness ? ['While a data member is down, new messages can have only one copy.'] : []),
    options.virtualAddresses.length > 0
      ? 'The virtual addresses move to running members, so clients resume within seconds.'
      : 'Java and Go clients that connect directly take **up to 30 s** to find a new leader. `--virtual-addresses` or a proxy avoids that.',
  ]
}

function disasters(layout: Layout): string[] {
  const { backupDir, backupHost } = layout.options
  const standby = shellWord(nameserversOf(layout, true))
  return [
    layout.standbys.length === 0
      ? 'It does not survive the loss of the site. `--standby-hosts` adds a second one.'
      : `If the site is lost, run \`apogee standby switch --accept-loss -n ${standby}\`, and give applications that address. The latest messages can be lost.`,
    backupDir === undefined
      ? 'Nothing undoes a mistake, such as a deleted topic. `--backup-dir` adds backups.'
      : `Backups go to \`${backupDir}\` on ${backupHost} every 15 minutes. Give them their own disk, and copy them elsewhere.`,
  ]
}
