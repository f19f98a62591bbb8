// Machines with a real systemd that run the release archive and the unedited output of `apogee cluster generate`.
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { startDefaultClient } from '../cluster/client-drivers.ts'
import { ClientUser } from '../cluster/client-user.ts'
import { runAt, SwitchedNetwork } from '../faults/network/switched-network.ts'
import { apogeeBin, rootFolder } from '../harness/builds.ts'
import { mustRun, temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { baseImage, removeContainers } from './podman.ts'
import { SystemdMachine } from './systemd-machine.ts'

export const WAIT_MS = 120_000
const BUILD_TIMEOUT_MS = 600_000
const OTHER_WARNING = /^warning(?!.*: (?:has no access control|accepts plaintext))/m
export const INSTALL_ARCHIVE = `mkdir -p /opt/apogee
tar -xzf /shared/apogee-*.tar.gz -C /opt/apogee --strip-components 1
ln -s /opt/apogee/bin/apogee /usr/local/bin/`

let archive: Promise<string> | undefined

/** Builds the archive once per process. Set APOGEE_TEST_ARCHIVE to use an existing archive instead. */
async function buildArchive(): Promise<string> {
  const given = process.env['APOGEE_TEST_ARCHIVE']
  if (given !== undefined) return given
  const platform = `linux-${process.arch}`
  const args = [join(rootFolder, 'scripts/archives.ts'), platform]
  const output = await mustRun({ command: process.execPath, args, timeoutMs: BUILD_TIMEOUT_MS })
  return join(rootFolder, /^dist\S+\.tar\.gz/m.exec(output)![0])
}

export class Machines {
  readonly network: SwitchedNetwork
  /** The folder that every machine mounts as /shared. Initially it contains the archive. */
  readonly shared: string = temporaryFolder('shared')
  all: SystemdMachine[] = []
  private userCount = 0

  private constructor(network: SwitchedNetwork) {
    this.network = network
  }

  /** Boots machines that know each other as mq1.example.com, mq2.example.com and so on. */
  static async boot(subnet: number, count: number): Promise<Machines> {
    archive ??= buildArchive()
    const [image, path] = await Promise.all([baseImage(), archive])
    const machines = new Machines(await SwitchedNetwork.create(`apogee-mq${subnet}`, subnet, count))
    const { network, shared } = machines
    const hosts = new Map(
      network.places.map(({ address }, i) => [`mq${i + 1}.example.com`, address]),
    )
    try {
      copyFileSync(path, join(shared, 'apogee-VERSION-linux-x64.tar.gz'))
      machines.all = await Promise.all(
        network.places.map((place) => SystemdMachine.boot(image, place, hosts, shared)),
      )
    } catch (error) {
      await machines.remove()
      throw error
    }
    return machines
  }

  get addresses(): string[] {
    return this.network.places.map(({ address }) => address)
  }

  get namesrvAddr(): string {
    return this.addresses.map((address) => `${address}:9876`).join(';')
  }

  /** An unused address in the machines' subnet. */
  get virtualAddress(): string {
    return `${this.network.hostAddress}00`
  }

  /** Generates a cluster for the machines' addresses, and installs it on one machine after the other. */
  async deploy(...flags: string[]): Promise<void> {
    const out = join(this.shared, 'mq')
    const args = [apogeeBin, 'cluster', 'generate', '--hosts', this.addresses.join(), '--out', out]
    await mustRun({ command: process.execPath, args: [...args, ...flags], timeoutMs: WAIT_MS })
    await Promise.all(this.all.map((machine) => machine.run(INSTALL_ARCHIVE)))
    for (const [index, machine] of this.all.entries()) {
      await machine.run(`sh /shared/mq/${this.addresses[index]}/install.sh`)
    }
    await this.waitForDoctor()
  }

  /** Runs a command against the cluster on the first machine. */
  apogee(words: string): Promise<string> {
    return this.all[0]!.run(`apogee ${words} -n '${this.namesrvAddr}'`)
  }

  /** Waits until `doctor` reports no problem, and warns only of missing access control or TLS. Returns its report. */
  async waitForDoctor(command = `apogee doctor -n '${this.namesrvAddr}'`): Promise<string> {
    let report = ''
    const isClean = async (): Promise<boolean> => {
      const { code, stderr, stdout } = await this.all[0]!.tryRun(command)
      report = stdout + stderr
      return code === 0 && !OTHER_WARNING.test(report)
    }
    await until('doctor is clean', WAIT_MS, isClean, { pollMs: 2000, state: () => report })
    return report
  }

  /** Starts Java 5.5 and 4.9 applications on their default settings, including timeouts, each with its own topic. */
  startUsers(t: TestContext): Promise<ClientUser[]> {
    const starts = (['java5', 'java4'] as const).map(async (kind) => {
      const driver = await startDefaultClient(kind, this.namesrvAddr, temporaryFolder(kind))
      const user = new ClientUser(`${kind}_${++this.userCount}`, driver)
      t.after(() => user.kill())
      await this.apogee(`topic create ${user.topic} -c DefaultCluster -r 2 -w 2`)
      await user.start()
      await user.catchUp()
      return user
    })
    return Promise.all(starts)
  }

  /** Disconnects the machine and powers it off, so that its peers see no connection close, unlike after a kill. */
  async lose(index: number): Promise<void> {
    await this.network.setPlugged(this.network.places[index]!, false)
    await this.all[index]!.powerOff()
  }

  async bringBack(index: number): Promise<void> {
    const place = this.network.places[index]!
    // The network namespace outlives the container, so remove the virtual address as a reboot would.
    await runAt(place, 'ip', 'address', 'flush', 'to', this.virtualAddress)
    await this.network.setPlugged(place, true)
    await this.all[index]!.powerOn()
  }

  /** Returns the index of the machine that has the virtual address, once there is exactly one. */
  async holder(): Promise<number> {
    let holds: boolean[] = []
    await until('one machine has the virtual address', WAIT_MS, async () => {
      const list = `ip -o address show to ${this.virtualAddress}`
      holds = await Promise.all(this.all.map(async (one) => (await one.tryRun(list)).stdout !== ''))
      return holds.filter(Boolean).length === 1
    })
    return holds.indexOf(true)
  }

  /** Returns the Raft role changes that the running machines have logged since a wall-clock time, oldest first. */
  async roleChanges(sinceMs: number): Promise<string[]> {
    const since = `@${Math.floor(sinceMs / 1000)}`
    const list = `journalctl --output short-iso-precise --since ${since} | grep raft_role`
    const results = await Promise.all(this.all.map((machine) => machine.tryRun(list)))
    return results.flatMap(({ stdout }) => stdout.split('\n').filter(Boolean)).toSorted()
  }

  async remove(): Promise<void> {
    await removeContainers(...this.network.places.map(({ name }) => name))
    await this.network.dispose()
  }
}
