import { ApogeeError, silentLogger } from '@apogee/base'
import type { Clock, Disk } from '@apogee/env'
import { checkRaftState, isInRaftGroup } from '@apogee/ha'
import {
  ConsumerOffsetSerializeWrapper,
  DelayOffsetSerializeWrapper,
  MessageRequestModeSerializeWrapper,
  SubscriptionGroupWrapper,
  TopicConfigSerializeWrapper,
} from '@apogee/protocol'
import {
  CONFIG_CHECKSUMS,
  ConfigChecksums,
  ConfigFile,
  type Finding,
  isWellFormed,
  type OpenRole,
  readOnlyDisk,
  reasonOf,
} from '@apogee/store'
import { raftFolder } from './config/raft-group.ts'
import { isStoreFile } from './handover/store-files.ts'
import { damagePolicy, type RepairRole } from './persist/damage-policy.ts'
import { decodeFileSizes } from './persist/file-sizes.ts'
import { dropLaterDeletions } from './persist/left-behind.ts'
import { decodeTable, deletedTopicTable } from './persist/tables.ts'
import { ReplicaState } from './replication/replica-state.ts'
import { replicaStateTable } from './replication/replica-tables.ts'
import { openRoleOf, type RoleFacts, repairRoleOf } from './start/start-roles.ts'
import { DeletedTopics } from './topic/deleted-topics.ts'

interface TableJob {
  readonly clock: Clock
  readonly disk: Disk
  readonly root: string
  readonly commitLogFolder?: string | undefined
}

/**
 * Loads config/ and raft/ of a stopped store as its broker would in its last role, and collects the findings. The store may
 * be Apache's or a witness's. Writes nothing.
 */
export class StoredTables {
  readonly damage: Finding[] = []
  readonly notes: string[] = []
  readonly deleted: DeletedTopics = new DeletedTopics(() => Number.POSITIVE_INFINITY)
  readonly topics: TopicConfigSerializeWrapper | null
  readonly sizes: ReturnType<typeof decodeFileSizes> | null
  readonly openRole: OpenRole
  private readonly job: TableJob
  private readonly checksums: ConfigChecksums
  /** The names of the files that are not loaded yet. */
  private readonly remaining: Set<string>
  private readonly role: RepairRole = 'single'

  constructor(job: TableJob) {
    const { root } = job
    const disk = readOnlyDisk(job.disk)
    const checksums = new ConfigChecksums(`${root}/${CONFIG_CHECKSUMS}`, {
      disk,
      log: silentLogger,
    })
    this.job = { ...job, disk }
    this.checksums = checksums
    this.remaining = new Set([...disk.list(`${root}/config`), ...checksums.names].sort())
    if (checksums.wasDamaged) this.add(checksums.path, reasonOf('corrupt'), 'start')
    const last = this.lastRole()
    this.openRole = openRoleOf(last, disk.exists(`${root}/config/site.json`))
    this.role = repairRoleOf(last, last.isRaft)
    this.load('deletedTopics', (text) => deletedTopicTable(this.deleted).decode(text))
    if (dropLaterDeletions(this.deleted, checksums, this.job))
      this.notes.push(
        `${root}/config/deletedTopics.json has deletions from after a restored backup, which a broker ignores`,
      )
    this.topics = this.load('topics', (text) => decodeTable(TopicConfigSerializeWrapper, text))
    this.sizes = this.load('fileSizes', decodeFileSizes)
    this.load('subscriptionGroup', (text) => decodeTable(SubscriptionGroupWrapper, text))
    this.load('consumerOffset', (text) => decodeTable(ConsumerOffsetSerializeWrapper, text))
    this.load('delayOffset', (text) => decodeTable(DelayOffsetSerializeWrapper, text))
    this.load('messageRequestMode', (text) => decodeTable(MessageRequestModeSerializeWrapper, text))
    for (const name of this.remaining)
      if (name.endsWith('.json')) this.load(name.slice(0, -'.json'.length), requireJson)
    for (const path of checksums.kept.rejected)
      this.notes.push(
        `${path} is a table that the broker has replaced: repeat any missing changes, and delete it`,
      )
  }

  private lastRole(): RoleFacts {
    const { disk, root } = this.job
    const replicaState = new ReplicaState()
    this.load('replicaState', (text) => replicaStateTable(replicaState).decode(text))
    const isRaft = this.checkRaft() && isInRaftGroup(raftFolder(root), disk)
    return { isRaft, isSlave: replicaState.wasSlave, replicaState }
  }

  /** Returns whether a state file is intact. */
  private checkRaft(): boolean {
    const { disk, root } = this.job
    const isCrashed = disk.exists(`${root}/abort`) || !disk.exists(`${root}/commitlog`)
    const states = checkRaftState(raftFolder(root), disk, !isCrashed)
    for (const { file, isRestorable, reason } of states)
      if (reason !== undefined)
        this.add(file, reason, isRestorable ? 'start' : 'replica', 'raft_state')
    return states.some(({ result }) => result === 'intact')
  }

  private load<T>(name: string, decode: (text: string) => T): T | null {
    const { checksums, job } = this
    const path = `${job.root}/config/${name}.json`
    const policy = damagePolicy(name, this.role)
    const file = new ConfigFile(path, { ...job, checksums, policy, onError: () => {} })
    this.remaining.delete(`${name}.json`)
    try {
      const value = file.load(decode)
      const { source, state } = file.outcome!
      if (source === 'edit')
        this.notes.push(
          `${path} has changed since the broker saved it: if nobody has edited it, it is damaged`,
        )
      else if (source === 'restored') this.add(path, reasonOf(state), 'start')
      else if (source !== 'current') this.add(path, reasonOf(state), 'replica')
      else if (file.substitute !== undefined)
        this.add(path, 'the file awaits its repair from a replica', 'replica')
      return value
    } catch (error) {
      const remark = isStoreFile(`config/${name}.json`)
        ? ''
        : '; this version does not use the file'
      this.add(path, (error as Error).message + remark, 'replica')
      return null
    }
  }

  private add(
    file: string,
    problem: string,
    repair: Finding['repair'],
    kind: Finding['kind'] = 'table',
  ): void {
    this.damage.push({ kind, file, problem, repair, messages: [] })
  }
}

function requireJson(text: string): void {
  if (!isWellFormed(Buffer.from(text)))
    throw new ApogeeError('CONFIG_FILE_DAMAGED', 'the file is not valid JSON')
}
