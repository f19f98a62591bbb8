import type { OpenStore } from './lifecycle/wire-store.ts'
import { referenceText } from './retention/log-references.ts'

export function runtimeInfoOf({
  files,
  log,
  maintenance,
  tailDispatcher,
}: OpenStore): Map<string, string> {
  const { cause } = maintenance.references
  return new Map([
    ...(cause === null ? [] : [['commitLogReferencedBy', referenceText(cause)] as const]),
    ['commitLogMinOffset', String(files.minOffset)],
    ['commitLogMaxOffset', String(log.appended)],
    ['commitLogDiskRatio', String(maintenance.room.usedRatio())],
    ['consumeQueueDiskRatio', String(maintenance.room.usedRatio())],
    ['dispatchBehindBytes', String(log.appended - tailDispatcher.dispatched)],
    ['flushBehindBytes', String(log.appended - log.flushed)],
  ])
}
