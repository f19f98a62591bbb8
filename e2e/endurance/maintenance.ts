// The operator's work: leadership transfers, restarts, backups and retention. The steps take turns, so that retention
// never deletes a file that a replica or the backup still needs.
import { existsSync, readdirSync, statSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { ADMIN } from '../access/conf.ts'
import type { BrokerNode } from '../harness/broker-node.ts'
import { mustRun } from '../harness/processes.ts'
import { PATIENCE_MS } from './activities.ts'
import type { Site } from './site.ts'

const INTERVAL_MAX_MS = 120_000
/** One round stops a broker, and the next kills one. */
const ROUNDS_MIN = 2
const FIRST_FILE = '0'.repeat(20)

export class Maintenance {
  private readonly site: Site
  private readonly intervalMs: number
  private readonly backupDir: string

  constructor(site: Site) {
    this.site = site
    this.intervalMs = Math.min(INTERVAL_MAX_MS, site.schedule.durationMs / 3)
    this.backupDir = join(site.cluster.options.dir, 'backup')
  }

  async run(): Promise<void> {
    const { schedule } = this.site
    await schedule.pause(this.intervalMs / 2)
    await schedule.repeat(this.intervalMs, (round) => this.maintain(round), ROUNDS_MIN)
  }

  /** Must follow the traffic. In a short run, pending messages may have held back retention until now. */
  async finish(): Promise<void> {
    const { activities, cluster } = this.site
    await this.backUpAndExpire()
    await activities.attempt('verify backup', () => this.cli(['verify', this.backupDir]))
    for (const node of cluster.nodes) {
      await activities.retry('retention', async () => {
        await this.expire(node, Date.now())
        if (existsSync(join(node.logDir, FIRST_FILE)))
          throw new Error(`${node.name} has deleted no log file`)
      })
      const start = Number(readdirSync(node.logDir).toSorted()[0])
      activities.count(
        `log file deleted on ${node.name}`,
        start / Number(node.conf['mappedFileSizeCommitLog']),
      )
    }
  }

  /** The Raft member that is never restarted leads most of the time, so that it ages fastest. */
  private async maintain(round: number): Promise<void> {
    const { activities, cluster, name, schedule } = this.site
    const [permanent, ...others] = cluster.nodes
    const node = others[Math.ceil(round / 2) % others.length]!
    if (name === 'raft') {
      await this.lead(node)
      await schedule.pause(this.intervalMs / 8)
    }
    const method = round % 2 === 0 ? 'stop' : 'kill'
    schedule.print(`${name}: ${method} and restart ${node.name}`)
    await node[method]()
    await activities.retry('start broker', () => node.start())
    await activities.retry(`${method} and restart`, () => cluster.waitUntilInSync())
    if (name === 'raft') await this.lead(permanent!)
    await this.backUpAndExpire()
  }

  private async lead(node: BrokerNode): Promise<void> {
    const { activities, admin, cluster } = this.site
    activities.count('leadership transfer', 0)
    if ((await cluster.leader().catch(() => null)) === node) return
    await activities.retry('leadership transfer', () => admin.raft.lead(node.brokerName, node.name))
  }

  private async backUpAndExpire(): Promise<void> {
    const { activities, cluster, installation, ledger, namesrvAddr } = this.site
    // Retention does not wait for consumers, so only files older than every pending message may expire.
    const oldestMs = ledger.pending()[0]?.sentMs ?? Date.now()
    const source = [
      '-n',
      namesrvAddr,
      '-b',
      cluster.master.brokerName,
      '--tls-ca',
      installation.caFile,
    ]
    await activities.retry('backup', () =>
      this.cli(['backup', ...source, '--to', this.backupDir, '--keep', '10m']),
    )
    for (const node of cluster.nodes)
      await activities.retry('retention', () => this.expire(node, oldestMs - this.intervalMs / 8))
  }

  /** The shortest fileReservedTime is an hour, so the files are backdated. The broker decides which it can delete. */
  private async expire({ address, logDir }: BrokerNode, beforeMs: number): Promise<void> {
    for (const name of readdirSync(logDir).toSorted().slice(0, -1)) {
      const file = join(logDir, name)
      if (statSync(file).mtimeMs >= beforeMs) break
      utimesSync(file, 0, 0)
    }
    await this.site.admin.brokers.deleteExpiredCommitLog({ brokerAddr: address })
  }

  private async cli(words: readonly string[]): Promise<void> {
    const args = [this.site.installation.bin, ...words]
    const env = { APOGEE_ACCESS_KEY: ADMIN.accessKey, APOGEE_SECRET_KEY: ADMIN.secretKey }
    await mustRun({ command: process.execPath, args, env, timeoutMs: PATIENCE_MS })
  }
}
