import { type Command, Option } from 'commander'
import { examples, keyValue, wholeNumber } from '../../../cli/options.ts'
import { addOutputOptions } from '../../../cli/output/output-options.ts'
import type { Session } from '../../../cli/session.ts'
import { CLUSTER_MODES, MASTERS_MAX, RAFT_ALIAS, SLAVES_MAX } from '../cluster-plan.ts'
import type { GenerateFlags } from './generate.ts'

/** The systemd units run unprivileged, so they cannot listen on a lower port. */
const UNPRIVILEGED_PORT_MIN = 1024

/** Adds `apogee cluster generate`. */
export function addGenerate(cluster: Command, session: Session): void {
  const generate = cluster
    .command('generate')
    .description(
      `Write the configuration, systemd units and install script of each machine, and
a README.md with the next steps. It connects to nothing. Repeat it with the
same --out to add hosts, masters or features: omitted options keep their
values, and servers keep their names, ports and secrets.`,
    )
    .summary('write the files that install a cluster on your servers')
    .requiredOption('--out <dir>', 'directory to write, with a subdirectory for each host')
    .option('--dry-run', 'show the changes, and write nothing')
    .option('--force', 'replace edited files whose generated text changes, keeping a copy of each')
  addLayout(generate)
  addFeatures(generate)
  addOutputOptions(generate)
    .addHelpText(
      'after',
      examples(
        'apogee cluster generate --mode raft --hosts mq1,mq2,mq3 --out mq',
        'apogee cluster generate --mode raft --hosts mq1,mq2,mq3 --out mq --secure --virtual-addresses 10.0.0.100',
        'apogee cluster generate --out mq --hosts mq1,mq2,mq3,mq4 --masters 2',
      ),
    )
    .action((flags: GenerateFlags) =>
      session.perform(async () => {
        const { generateCluster } = await import('./generate.ts')
        return await generateCluster(session.io, flags)
      }),
    )
}

function addLayout(generate: Command): void {
  generate
    .optionsGroup('Layout:')
    .addOption(
      new Option('--mode <mode>', `topology; ${RAFT_ALIAS} is an alias of raft`).choices([
        ...CLUSTER_MODES,
        RAFT_ALIAS,
      ]),
    )
    .option('--hosts <hosts>', 'names or IP addresses of the machines, separated by commas', list)
    .option(
      '--masters <number>',
      'number of masters or Raft groups (default: a master per host, or as many Raft groups as fit without sharing a host)',
      wholeNumber(1, MASTERS_MAX),
    )
    .option(
      '--slaves <number>',
      'slaves per master, or followers per Raft group (default: 0 to 2, depending on the mode)',
      wholeNumber(0, SLAVES_MAX),
    )
    .option(
      '--witness',
      'add a witness to each Raft group, on the last host, which then stores no messages; --slaves defaults to 1',
    )
    .option(
      '--virtual-addresses <ips>',
      "an unused IP address in the hosts' subnet for each Raft group, which keepalived moves between its members",
      list,
    )
    .option(
      '--standby-hosts <hosts>',
      'machines of a second site, with NameServers and a standby of each master',
      list,
    )
    .option('--ipv6', 'listen on IPv6 too; implied by an IPv6 address in another option')
}

function addFeatures(generate: Command): void {
  generate
    .optionsGroup('Features:')
    .option('--secure', 'enable access control, and generate its secrets')
    .option(
      '--tls-cert <file>',
      "enforce TLS with this certificate (PEM); {host} in a path stands for each machine's name",
    )
    .option('--tls-key <file>', 'private key of the certificate (PEM)')
    .option('--tls-peer-ca <file>', 'CAs with which the servers verify each other (PEM)')
    .option(
      '--proxy-port <port>',
      'add a proxy for remoting and gRPC clients on this port, beside each NameServer',
      wholeNumber(UNPRIVILEGED_PORT_MIN, 65_535),
    )
    .option('--proxy-address <host[:port]>', 'address of a load balancer in front of the proxies')
    .option('--backup-dir <dir>', 'back up every master to this directory every 15 minutes')
    .option('--backup-host <host>', 'machine that stores the backups (default: the last host)')
    .option(
      '--set <key=value>',
      'write this setting for each broker; may be repeated',
      keyValue,
      [],
    )
}

function list(text: string, before: readonly string[] = []): string[] {
  return [...before, ...text.split(',').map((item) => item.trim())]
}
