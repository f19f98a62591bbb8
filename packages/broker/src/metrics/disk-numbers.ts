import type { MetricSample } from '@apogee/base'
import { type MessageStore, READ_PURPOSES } from '@apogee/store'

const GROUPS_MAX = 20

/** Yields the metrics about reads and their effect on the disk, without the histograms. */
export function* diskNumbers({ diskLoad }: MessageStore): Generator<MetricSample> {
  const { isSaturated, limitBytesPerSecond: limit, slowsWrites, waitMs } = diskLoad.status()
  yield gauge('apogee_storage_saturated', Number(isSaturated))
  yield gauge('apogee_storage_slows_sends', Number(slowsWrites))
  yield gauge('apogee_storage_hung_reads', diskLoad.hung.size)
  yield gauge('apogee_storage_read_wait_seconds', waitMs / 1000)
  yield gauge('apogee_storage_read_limit_bytes_per_second', Number.isFinite(limit) ? limit : 0)
  for (const purpose of READ_PURPOSES) {
    yield counter('apogee_storage_read_bytes_total', diskLoad.readBytes[purpose], { purpose })
    yield counter('apogee_storage_reads_total', diskLoad.readCount[purpose], { purpose })
  }
  for (const { bytesPerSecond, group } of diskLoad.topGroups(GROUPS_MAX)) {
    const labels = { consumer_group: group }
    yield gauge('apogee_storage_group_read_bytes_per_second', bytesPerSecond, labels)
  }
}

function gauge(name: string, value: number, labels = {}): MetricSample {
  return { name, type: 'gauge', labels, value }
}

function counter(name: string, value: number, labels = {}): MetricSample {
  return { name, type: 'counter', labels, value }
}
