// A container that simulates a machine with systemd. Its image has the programs and libraries of the host.
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Place } from '../faults/network/switched-network.ts'
import { type CommandResult, temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { podman, tryPodman } from './podman.ts'

const SYSTEMD = '/usr/lib/systemd'
const JOURNAL = ['systemd-journald.service', 'systemd-journald.socket']
/** Empty targets take the place of systemd's own, so that none of this machine's services start. */
const TARGETS = [
  'sysinit',
  'basic',
  'multi-user',
  'network-online',
  'local-fs',
  'shutdown',
  'timers',
]
const BOOT_MS = 60_000

export class SystemdMachine {
  readonly name: string

  private constructor(name: string) {
    this.name = name
  }

  /** `hosts` has the address of each host name. The machine sees the folder `shared` as /shared. */
  static async boot(
    image: string,
    place: Place,
    hosts: ReadonlyMap<string, string>,
    shared: string,
  ): Promise<SystemdMachine> {
    const words = [
      ['run', '--detach', '--replace', '--pull=never', '--name', place.name, '--user=0'],
      // The hardening of the units needs mount namespaces.
      ['--systemd=always', '--cap-add=SYS_ADMIN', '--security-opt=apparmor=unconfined'],
      // keepalived sends raw packets, and adds addresses to the machine's own network namespace.
      ['--cap-add=NET_ADMIN', '--cap-add=NET_RAW'],
      ['--no-healthcheck', '--workdir=/', `--network=ns:/run/netns/${place.name}`],
      [...hosts].map(([host, address]) => `--add-host=${host}:${address}`),
      ['bin', 'sbin', 'lib'].map((name) => `--volume=/usr/${name}:/usr/${name}:ro`),
      [`--volume=${writeUnits()}:/units:ro`, `--volume=${shared}:/shared`],
      ['--env=SYSTEMD_UNIT_PATH=/etc/systemd/system:/units', '--env=SYSTEMD_GENERATOR_PATH=/none'],
      ['--env=HOME=/root', '--env=APOGEE_CONTAINER=', '--entrypoint=sh', image, '-c'],
      `mkdir -p /etc/systemd/system && exec ${SYSTEMD}/systemd --unit=multi-user.target`,
    ]
    await podman(...words.flat())
    const machine = new SystemdMachine(place.name)
    await machine.waitForSystemd()
    return machine
  }

  /** Kills all processes at once. The files stay, including data that was not synced. */
  async powerOff(): Promise<void> {
    await podman('kill', this.name)
    await podman('wait', this.name)
  }

  async powerOn(): Promise<void> {
    await podman('start', this.name)
    await this.waitForSystemd()
  }

  private async waitForSystemd(): Promise<void> {
    const isUp = async (): Promise<boolean> =>
      (await this.tryRun('systemctl is-active multi-user.target systemd-journald')).stdout ===
      'active\nactive\n'
    await until('systemd runs', BOOT_MS, isUp)
  }

  /** Runs shell commands as root, and returns their output. Rejects, with the journal, when one of them fails. */
  async run(script: string): Promise<string> {
    const { code, stderr, stdout } = await this.tryRun(script)
    if (code === 0) return stdout
    const journal = await this.tryRun('journalctl --no-pager --lines 40')
    throw new Error(
      `${this.name}: ${script}\nended with ${code}: ${stdout}${stderr}${journal.stdout}`,
    )
  }

  tryRun(script: string): Promise<CommandResult> {
    return tryPodman('exec', this.name, 'sh', '-ec', script)
  }
}

function writeUnits(): string {
  const folder = temporaryFolder('units')
  for (const name of TARGETS) {
    writeFileSync(join(folder, `${name}.target`), '[Unit]\nDefaultDependencies=no\n')
  }
  mkdirSync(join(folder, 'multi-user.target.wants'))
  for (const name of JOURNAL) {
    cpSync(join(SYSTEMD, 'system', name), join(folder, name))
    symlinkSync(`../${name}`, join(folder, 'multi-user.target.wants', name))
  }
  return folder
}
