import type { Disk } from '@apogee/env'
import { type ConfigFile, readIfPossible } from '@apogee/store'
import { appliedFences } from '../offset/applied-fences.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'

const VERSION_COUNTER = /"dataVersion"\s*:\s*\{[^}]*"counter"\s*:\s*(\d+)/

/**
 * Returns whether an operator wrote the offset table: it has no data version, or it is an edit that is not older than its
 * .bak file. Only a table without the count of applied fences qualifies, although such a table may also predate all fences.
 * Must be called between the load and the first save.
 */
export function isHandWritten(
  offsets: ConsumerOffsetManager,
  { outcome, path }: ConfigFile,
  disk: Disk,
): boolean {
  const isEdit = outcome?.state === 'changed' && outcome.source === 'edit'
  const isUnchecked = outcome?.state === 'unrecorded' && outcome.source === 'current'
  if (!(isEdit || isUnchecked) || offsets.size === 0 || appliedFences(offsets) >= 0) return false
  const counter = counterIn(disk, path)
  return counter === null || (isEdit && counter >= (counterIn(disk, `${path}.bak`) ?? 0))
}

function counterIn(disk: Disk, path: string): number | null {
  const text = readIfPossible(disk, path, { readOnly: true })?.toString('latin1') ?? ''
  const counter = VERSION_COUNTER.exec(text)?.[1]
  return counter === undefined ? null : Number(counter)
}
