import type { StoreLogger } from '../store-logger.ts'
import type { HungReads } from './hung-reads.ts'

/** Otherwise, a disk on which all reads hang would log a line for each read. */
const LOGGED_MAX = 8

/** Logs the positions of the first hung reads, and logs when the last one has returned. */
export function logHungReads(hung: HungReads, log: StoreLogger): void {
  let logged = 0
  hung.onChange = ({ length, path, position }, isHung) => {
    if (isHung && logged++ < LOGGED_MAX) {
      log.warn(
        { event: 'read_hung', path, position, length },
        'A disk read has not returned for 3 s; readers of these bytes wait',
      )
    } else if (hung.size === 0) {
      logged = 0
      log.info({ event: 'reads_resumed' }, 'All hung disk reads have returned')
    }
  }
}
