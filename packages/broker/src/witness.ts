import type { AccessControl } from '@apogee/access'
import { ApogeeError } from '@apogee/base'
import type { DiskLock } from '@apogee/env'
import { DiskWatch, WitnessNode } from '@apogee/ha'
import { lockStore, prepareFolders } from '@apogee/store'
import { accessControl } from './broker-access.ts'
import type { BrokerDeps } from './broker-deps.ts'
import type { BrokerConfig } from './config/broker-config.ts'
import { peerAddresses, raftFolder } from './config/raft-group.ts'
import { peerTrust } from './replication/peer-trust.ts'
import { nodeOptions } from './replication/raft/node-options.ts'

interface WitnessDeps extends Pick<BrokerDeps, 'env' | 'log' | 'watchesDisk'> {
  /** The witness could not save its state and has stopped. The process should exit with an error. */
  failed: (error: ApogeeError) => void
}

/** Runs instead of a Broker for a member in dLegerWitnesses. It opens only the Raft port and the `raft` directory. */
export class Witness {
  /** Null until `start`. */
  node: WitnessNode | null = null
  readonly config: BrokerConfig
  /** Knows only the users in the configuration. Null while access control is off. */
  readonly access: AccessControl | null
  private readonly deps: WitnessDeps
  private readonly diskWatch: DiskWatch
  private lock: DiskLock | null = null

  constructor(config: BrokerConfig, deps: WitnessDeps) {
    this.config = config
    this.deps = deps
    this.access = accessControl(config, { ownersOf: () => [] }, deps)
    this.diskWatch = new DiskWatch(`${raftFolder(config.values.storePathRootDir)}/probe`, deps)
  }

  /** Why the group could not rely on this witness in a failover; null when it can. */
  get notReady(): string | null {
    if (this.node === null) return 'starting'
    const { problem } = this.diskWatch
    return problem === null ? this.node.notReady : `cannot vote: ${problem.message}`
  }

  /** Its entry in dLegerPeers, as `host:port`. */
  get address(): string {
    const { dLegerPeers, dLegerSelfId } = this.config.values
    return peerAddresses(dLegerPeers)![dLegerSelfId]!
  }

  /** Rejects with RAFT_WITNESS_HAS_LOG, STORE_LOCKED, a DiskError, or the error of listening. */
  async start(): Promise<void> {
    const { config, deps } = this
    const { env } = deps
    const { dLegerSelfId, storePathCommitLog, storePathRootDir } = config.values
    if (env.disk.list(storePathCommitLog).length > 0) {
      const message = `${dLegerSelfId} is in dLegerWitnesses, but ${storePathCommitLog} contains a commit log: give the witness an empty store directory`
      throw new ApogeeError('RAFT_WITNESS_HAS_LOG', message)
    }
    prepareFolders(env.disk, [storePathRootDir])
    const trust = peerTrust(config, this.access, env)
    this.lock = lockStore(env.disk, storePathRootDir)
    try {
      // A witness never rewrites its file, so dLegerBootstrap would stay on. A data member passes it on instead.
      const options = { ...nodeOptions(config.values, { trust }), bootstraps: false }
      this.node = new WitnessNode(options, deps)
      await this.node.start()
      if (deps.watchesDisk) this.diskWatch.start()
    } catch (error) {
      await this.stop()
      throw error
    }
  }

  async stop(): Promise<void> {
    this.diskWatch.stop()
    await this.node?.stop()
    this.lock?.release()
    this.lock = null
  }
}
