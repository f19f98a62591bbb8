import type { MetricSample } from '@apogee/base'
import type { Timer } from '@apogee/env'
import type { UnsyncedPeer } from '@apogee/protocol'
import type { AccessControl } from './access-control.ts'
import { AuditLog } from './audit/audit-log.ts'
import { checkSources } from './credential-sources.ts'
import { ProxyPolls } from './proxy-polls.ts'
import { UserFile, type UserFileDeps } from './table/user-file.ts'
import { UserRecords } from './table/user-records.ts'

/** The place of a server's files; null for a server that writes none. */
export type UserPaths = { readonly users: string; readonly auditBase: string } | null

/** The state of a broker's exchanges with the other servers. */
export interface SyncState {
  readonly failures: number
  unsynced(): UnsyncedPeer[]
}

/** The parts of access control that brokers and NameServers keep: the file of their users, and the audit log. */
export class UserService {
  readonly control: AccessControl
  readonly records: UserRecords
  readonly audit: AuditLog
  readonly proxies: ProxyPolls
  /** See AccessStatus. */
  credentialNotes: string[] = []
  /** Null on a NameServer, which only answers. */
  sync: SyncState | null = null
  private readonly file: UserFile | null
  private waiting: Timer | null = null

  constructor(
    control: AccessControl,
    paths: UserPaths,
    deps: Pick<UserFileDeps, 'disk' | 'openFile'>,
  ) {
    const all = { ...control.deps, ...deps }
    this.control = control
    this.records = new UserRecords(control.table)
    this.file = paths && new UserFile(paths.users, control.table, this.records, all)
    this.audit = new AuditLog(paths?.auditBase ?? null, all)
    this.proxies = new ProxyPolls(all.clock)
    control.audit = this.audit
  }

  /** Reads the file. Returns false when there is none. Throws USER_FILE_DAMAGED or a DiskError. */
  load(): boolean {
    const { control } = this
    const hasFile = this.file?.load() ?? false
    // The clock of the server that has set the password may have been ahead.
    control.startStamp = Math.max(
      control.startStamp,
      control.passwordStamp(control.innerUser ?? ''),
    )
    return hasFile
  }

  /** Compares the stored users with the configuration, now and after each change of either. */
  watchSources(): void {
    const { control, file } = this
    let isDue = false
    const check = (): void => {
      isDue = false
      const { memory, notes } = checkSources(control, file?.sources ?? {})
      for (const note of notes.filter((one) => !this.credentialNotes.includes(one)))
        control.deps.log.warn(
          { event: 'credential_still_valid' },
          `The configuration and the stored users differ: ${note}`,
        )
      this.credentialNotes = notes
      file?.saveSources(memory)
    }
    // Many changes in one turn, as in a migration, need only one check.
    control.onFilesRead = () => {
      if (!isDue) void Promise.resolve().then(check)
      isDue = true
    }
    control.table.onChange(control.onFilesRead)
    check()
  }

  /** Resolves to null once the table is on disk as it is now, or to the error. */
  save(): Promise<Error | null> {
    return this.file?.save() ?? Promise.resolve(null)
  }

  /** Serves only the inner user until `stopAwaitingUsers` is called, for `limitMs` at most. */
  awaitUsers(limitMs: number): void {
    this.control.awaitsUsers = true
    this.waiting = this.control.deps.clock.after(limitMs, () => this.stopAwaitingUsers())
  }

  /** Called when the table is as complete as it can be made now. */
  stopAwaitingUsers(): void {
    this.waiting?.cancel()
    this.control.awaitsUsers = false
    void this.save()
  }

  /** Resolves to the error if the table could not be saved. */
  async close(): Promise<Error | null> {
    this.waiting?.cancel()
    await this.audit.close()
    return (await this.file?.close()) ?? null
  }

  /** The metrics of `accessMetrics`, and those of the audit log and of the exchanges. */
  *metrics(): Generator<MetricSample> {
    yield* accessMetrics(this.control)
    yield sample('apogee_access_audit_lost_total', 'counter', this.audit.lost)
    if (this.sync === null) return
    yield sample('apogee_access_sync_failures_total', 'counter', this.sync.failures)
    yield sample('apogee_access_unsynced_peers', 'gauge', this.sync.unsynced().length)
  }
}

/** The metrics of a server's access control. `control` is null while that is off. */
export function* accessMetrics(control: AccessControl | null): Generator<MetricSample> {
  for (const mode of ['off', 'dry-run', 'enforcing']) {
    yield sample('apogee_access_mode', 'gauge', Number(mode === (control?.mode ?? 'off')), { mode })
  }
  if (control === null) return
  yield sample('apogee_access_users', 'gauge', control.users().length)
  for (const [reason, count] of control.refusals.totals) {
    yield sample('apogee_access_refusals_total', 'counter', count, { reason })
  }
}

function sample(
  name: string,
  type: MetricSample['type'],
  value: number,
  labels = {},
): MetricSample {
  return { name, type, labels, value }
}
