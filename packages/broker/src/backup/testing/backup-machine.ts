import { deepEqual } from 'node:assert/strict'
import { silentLogger } from '@apogee/base'
import type { Env } from '@apogee/env'
import type { SimDisk, SimHost } from '@apogee/env/sim'
import { RemotingClient, ServerSigner, type SigningCredentials } from '@apogee/remoting'
import { checkStoppedStore } from '../../check-stopped-store.ts'
import type { BrokerNode, ServerWorld } from '../../testing/server-world.ts'
import type { Manifest } from '../manifest.ts'
import { restoreBackup } from '../restore-backup.ts'
import { type BackupOptions, type BackupResult, takeBackup } from '../take-backup.ts'
import { type DamagedFile, verifyBackup } from '../verify-backup.ts'

export const FOLDER = '/backup'

/** Makes a broker delete all files of its log that it can, whatever their age. */
export function expireFiles({ services: { store } }: BrokerNode): void {
  const { retention } = store.options
  store.options.retention = { ...retention, reservedMs: -1 }
  store.deleteExpiredNow()
  // A broker gives up the undecided transactions in files that it expects to expire.
  store.options.retention = retention
}

/** A simulated machine that takes backups into FOLDER. */
export class BackupMachine {
  readonly host: SimHost
  credentials: SigningCredentials | null = null
  private readonly servers: ServerWorld
  master: () => string
  private process: Env | null = null

  constructor(servers: ServerWorld, master: () => string) {
    this.servers = servers
    this.master = master
    this.host = servers.world.host('10.0.7.1')
  }

  get env(): Env {
    if (this.process === null || !this.host.isRunning) this.process = this.host.boot()
    return this.process
  }

  /** Starts a backup, but does not let time pass. */
  start(changes: Partial<BackupOptions> = {}): Promise<BackupResult> {
    const { credentials, env } = this
    const signer = credentials && new ServerSigner(credentials)
    const client = new RemotingClient({}, { env, log: silentLogger, signer })
    const source: BackupOptions['source'] = {
      locate: () => Promise.resolve(this.master()),
      invoke: (address, request) => client.invoke(address, request, 12_000),
      password: credentials?.secretKey ?? null,
    }
    const options = { ...env, source, folder: FOLDER, bytesPerSecond: Number.POSITIVE_INFINITY }
    return takeBackup({ ...options, keepMs: 0, ...changes })
  }

  backUp(changes: Partial<BackupOptions> = {}): Promise<BackupResult> {
    return this.servers.settle(this.start(changes), 200_000)
  }

  async verify(): Promise<DamagedFile[]> {
    return (await this.servers.settle(verifyBackup(FOLDER, this.env))).damagedFiles
  }

  /** Gives a stopped broker a new disk that has the folder of the backup, and restores the store from there. */
  async restoreTo(
    node: BrokerNode,
    disk: SimDisk = this.host.backUp(),
    atMs?: number,
  ): Promise<Manifest> {
    node.simHost.restore(disk)
    const restored = restoreBackup(FOLDER, '/store', node.simHost.boot(), atMs)
    const manifest = await this.servers.settle(restored).finally(() => node.simHost.cutPower())
    const checked = checkStoppedStore({ ...node.simHost.boot(), root: '/store' })
    const { damage } = await this.servers.settle(checked).finally(() => node.simHost.cutPower())
    // Only damaged records can come from the backup.
    const added = damage.filter(({ kind }) => kind !== 'record')
    deepEqual(added, [], 'the restore has left damage')
    return manifest
  }
}
