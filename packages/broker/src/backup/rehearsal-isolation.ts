import { ApogeeError, shellWord } from '@apogee/base'
import type { Disk } from '@apogee/env'
import { type RehearsalMark, readRehearsalMark } from '@apogee/store'
import type { BrokerConfigValues } from '../config/config-table.ts'

/**
 * Returns the rehearsal mark of the store, if it has one. Throws REHEARSAL_NOT_ISOLATED if that store could then reach
 * another cluster or store, and otherwise what `readRehearsalMark` throws.
 */
export function checkRehearsal(
  values: BrokerConfigValues,
  disk: Disk,
  hasOwnNameServer: boolean,
): RehearsalMark | null {
  const root = values.storePathRootDir
  const mark = readRehearsalMark(disk, root)
  if (mark === null) return null
  const conflicts = {
    enableDLegerCommitLog: values.enableDLegerCommitLog,
    'brokerRole=SLAVE': values.brokerRole === 'SLAVE',
    haMasterAddress: values.haMasterAddress !== '',
    fetchNamesrvAddrByAddressServer: values.fetchNamesrvAddrByAddressServer,
    storePathCommitLog: values.storePathCommitLog !== `${root}/commitlog`,
    'a separate NameServer': !hasOwnNameServer,
  }
  const conflict = Object.entries(conflicts).find(([, isUsed]) => isUsed)
  if (conflict === undefined) return mark
  const text = `${root} is a rehearsal copy of ${mark.source}, and cannot be used with ${conflict[0]}: run \`apogee start --store ${shellWord(root)}\` without the production configuration`
  throw new ApogeeError('REHEARSAL_NOT_ISOLATED', text)
}
