import type { Disk } from '@apogee/env'
import { checkRaftState } from '@apogee/ha'
import { checkConfigFiles, type FileCheck } from '@apogee/store'
import { raftFolder } from './config/raft-group.ts'

export interface TableCheck extends FileCheck {
  readonly kind: 'table' | 'raft_state'
}

/** Checks the files in config/ and raft/ of a stopped store, which may be Apache's or a witness's. Writes nothing. */
export function checkStoredTables(disk: Disk, root: string): TableCheck[] {
  const isCrashed = disk.exists(`${root}/abort`) || !disk.exists(`${root}/commitlog`)
  const states = checkRaftState(raftFolder(root), disk, !isCrashed)
  return [
    ...checkConfigFiles(disk, root).map((one) => ({ ...one, kind: 'table' as const })),
    ...states.map((one) => ({ ...one, kind: 'raft_state' as const })),
  ]
}
