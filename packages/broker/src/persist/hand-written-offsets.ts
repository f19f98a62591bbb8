import type { Disk } from '@apogee/env'
import { type ConfigFile, readIfPossible } from '@apogee/store'
import { appliedFences } from '../offset/applied-fences.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'

const VERSION_COUNTER = /"dataVersion"\s*:\s*\{[^}]*"counter"\s*:\s*(\d+)/

/**
 * A table without the count of applied fences either predates all fences, or an operator has left the count out. Returns
 * whether it is the operator's: it has no data version, or it is an edit that is not older than its .bak file. Must be
 * called between the load and the first save.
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
