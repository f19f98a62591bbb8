import type { Prng } from '@apogee/base'
import type { SimDisk } from '@apogee/env/sim'
import type { MessageExt } from '@apogee/protocol'
import { ApogeeCheckpoint } from '../checkpoint/apogee-checkpoint.ts'
import { Checkpoint } from '../checkpoint/checkpoint.ts'
import { folderOf, removeTree } from '../folders.ts'
import type { GetQuery } from '../read/get-query.ts'
import { ROOT, type TestStore } from './store-fixture.ts'

/** Returns all messages of a queue. Unlike `TestStore.readAll`, it can wait for a rebuild. */
export async function readAwaited(
  it: TestStore,
  query: Partial<GetQuery> = {},
): Promise<MessageExt[]> {
  const messages: MessageExt[] = []
  for (let offset = 0, attempts = 0; attempts < 20; ) {
    const got = await it.getAwaited({ ...query, offset })
    messages.push(...got.messages)
    if (got.nextBeginOffset >= got.maxOffset) return messages
    attempts = got.nextBeginOffset > offset ? 0 : attempts + 1
    offset = got.nextBeginOffset
  }
  throw new Error('the read makes no progress')
}

/** Runs the clock until the scrub has completed another pass. */
export async function scrubOnce(it: TestStore): Promise<void> {
  const { passes } = it.store.scrub.status
  for (let waitedMs = 0; it.store.scrub.status.passes === passes; waitedMs += 1000) {
    if (waitedMs > 600_000) throw new Error('the scrub completes no pass')
    await it.runFor(1000)
  }
}

/** Rewrites apogee.checkpoint as a version without queue checksums does. */
export function dropQueueSums(disk: SimDisk): void {
  const checkpoint = new Checkpoint(`${ROOT}/checkpoint`, disk)
  const sidecar = new ApogeeCheckpoint(`${ROOT}/apogee.checkpoint`, disk)
  checkpoint.load()
  const { queueSums: _, ...values } = sidecar.load(checkpoint)!
  sidecar.saveNow(values, checkpoint)
}

export function pick<T>(prng: Prng, items: readonly T[]): T {
  return items[prng.below(items.length)]!
}

export function flipBit(disk: SimDisk, path: string, bit: number): void {
  const file = disk.open(path)
  const byte = Buffer.alloc(1)
  file.readNow(byte, 0, 1, bit >> 3)
  byte[0]! ^= 0x80 >> (bit & 7)
  file.writeNow(byte, bit >> 3)
  file.syncNow()
  file.close()
}

/** Damages a file in a random way, and describes that. `earlier` is a former content of the file. */
export function damageFile(disk: SimDisk, prng: Prng, path: string, earlier?: Uint8Array): string {
  const content = disk.contents().get(path)!
  const used = Math.max(1, content.findLastIndex((byte) => byte !== 0) + 1)
  const kind = pick(prng, ['flip', 'flip', 'flip', 'truncate', 'revert', 'delete', 'delete folder'])
  const at = prng.below(used * 8)
  if (kind === 'flip') flipBit(disk, path, at)
  else if (kind === 'delete folder' && folderOf(path) !== ROOT) removeTree(disk, folderOf(path))
  else if (kind.startsWith('delete')) disk.remove(path)
  else {
    const file = disk.open(path)
    file.truncate(kind === 'truncate' ? at >> 3 : 0)
    if (kind === 'revert') file.writeNow(earlier ?? new Uint8Array(content.length), 0)
    file.syncNow()
    file.close()
  }
  return `${kind} ${path} at bit ${at}`
}
