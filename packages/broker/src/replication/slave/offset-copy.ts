import type { Steps } from '@apogee/base'
import type { ConsumerOffsetManager, LoadedOffsets } from '../../offset/consumer-offset-manager.ts'
import { offsetEntries } from '../../persist/tables.ts'
import type { MasterOffsets } from './core/offset-merge.ts'
import { isProgress } from './core/progress-offsets.ts'
import type { SlaveOffsets } from './slave-offsets.ts'

interface OffsetCopyDeps {
  offsets: ConsumerOffsetManager
  committed: SlaveOffsets
}

export interface OffsetSources {
  readonly master: MasterOffsets
  /** Offsets that the slave has reported since the master sent its table. */
  readonly reported: MasterOffsets
  /** See SlaveOnlyOffsets. */
  readonly kept: MasterOffsets
}

/**
 * Replaces a slave's offsets with the master's, one group and topic in each step. Clients may commit between the steps.
 *
 * A group's offset may be ahead of the log here. That is harmless: a broker that becomes the master lowers such offsets to
 * the ends of its queues. Only what `isProgress` names must wait for the log (see HeldProgress), and is returned instead.
 */
export function* copyOffsets(deps: OffsetCopyDeps, sources: OffsetSources): Steps<LoadedOffsets[]> {
  const { committed, offsets } = deps
  const tables = [sources.master, sources.reported, sources.kept, committed.byTopicAndGroup()]
  const progress: LoadedOffsets[] = []
  for (const [index, table] of tables.entries()) {
    const earlier = tables.slice(0, index)
    for (const key of table.keys()) {
      if (!earlier.some((other) => other.has(key))) progress.push(...copyEntry(deps, sources, key))
      yield
    }
  }
  for (const { group, topic } of offsets.all()) {
    const key = `${topic}@${group}`
    if (!tables.some((table) => table.has(key))) offsets.removeTable(topic, group)
    yield
  }
  return progress
}

function copyEntry(
  { committed, offsets }: OffsetCopyDeps,
  { kept, master, reported }: OffsetSources,
  key: string,
): LoadedOffsets[] {
  const listed = new Map(master.get(key))
  const raise = (queueId: number, offset: number): unknown =>
    listed.set(queueId, Math.max(offset, listed.get(queueId) ?? -1))
  for (const [queueId, offset] of reported.get(key) ?? []) raise(queueId, offset)
  for (const { queueId, offset } of committed.byTopicAndGroup().get(key)?.values() ?? [])
    raise(queueId, offset)
  const [entry] = offsetEntries([[key, listed]])
  if (entry === undefined) return []
  const { group, topic } = entry
  const isHeld = isProgress(entry, master)
  const own = offsets.queryOffsets(group, topic)?.entries() ?? []
  const keptQueues = kept.get(key) ?? []
  const wanted = new Map(
    isHeld
      ? [...own.filter(([queueId]) => listed.has(queueId)), ...keptQueues]
      : [...keptQueues, ...listed],
  )
  if (own.some(([queueId]) => !wanted.has(queueId))) offsets.removeTable(topic, group)
  if (wanted.size > 0 || !isHeld) offsets.merge([{ group, topic, offsets: wanted }])
  return isHeld && listed.size > 0 ? [entry] : []
}
