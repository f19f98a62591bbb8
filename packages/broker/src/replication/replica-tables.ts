// The tables that only replication needs, in the form of their files. Apache has none of them.

import { ApogeeError, lazyMap } from '@apogee/base'
import { isConvertedMember } from '@apogee/ha'
import {
  ConsumerOffsetSerializeWrapper,
  JsonItems,
  type JsonOutput,
  jsonText,
  sourceJson,
} from '@apogee/protocol'
import { streamedText } from '../persist/table-text.ts'
import { decodeTable, offsetEntries, type PersistedTable } from '../persist/tables.ts'
import { type DeletedGroups, groupDeletionsOf } from '../subscription/deleted-groups.ts'
import { isIdentityId, type StoreIdentity } from '../versions/store-identity.ts'
import type { LockOwners } from './raft/lock-owners.ts'
import type { OffsetResets } from './raft/offset-resets.ts'
import type { ReplicaState } from './replica-state.ts'
import type { SlaveOffsets } from './slave/slave-offsets.ts'

/**
 * The data version of config/slaveOffsets.json. Earlier versions wrote none, and left offsets in the file for ever when the
 * store of a slave became that of a Raft group.
 */
const SETTLED = { stateVersion: 1, timestamp: 0, counter: 0 }

/**
 * config/slaveOffsets.json, which Apache does not have: the offsets that clients committed to a slave, in the form of
 * consumerOffset.json.
 */
export function slaveOffsetTable(committed: SlaveOffsets): PersistedTable {
  return {
    name: 'slaveOffsets',
    ...streamedText(() => {
      const offsetTable = lazyMap(committed.byTopicAndGroup(), ([key, queues]) => {
        return [
          key,
          lazyMap(queues, ([queueId, { offset }]) => [queueId, offset] as const),
        ] as const
      })
      return sourceJson(ConsumerOffsetSerializeWrapper, { offsetTable, dataVersion: SETTLED })
    }),
    decode: (text) => {
      const { dataVersion, offsetTable } = decodeTable(ConsumerOffsetSerializeWrapper, text)
      committed.load(offsetEntries(offsetTable))
      committed.mayBeLeftOver = dataVersion === null
    },
  }
}

/** config/queueLocks.json, which Apache does not have: `{"owners":{"group":{"topic@broker@0":"client id"}}}`. */
export function lockOwnerTable(owners: LockOwners): PersistedTable {
  return {
    name: 'queueLocks',
    ...streamedText(() => new Map([['owners', owners.all()]])),
    decode: (text) => {
      const fields = (JSON.parse(text) as { owners?: Record<string, object> }).owners ?? {}
      for (const [group, queues] of Object.entries(fields)) {
        for (const [queue, clientId] of Object.entries(queues ?? {})) {
          if (typeof clientId === 'string') owners.set(group, [queue], clientId)
        }
      }
    },
  }
}

/** config/offsetResets.json, which Apache does not have, in the form of consumerOffset.json. */
export function offsetResetTable(resets: OffsetResets): PersistedTable {
  return {
    name: 'offsetResets',
    ...streamedText(() =>
      sourceJson(ConsumerOffsetSerializeWrapper, { offsetTable: resets.all(), dataVersion: null }),
    ),
    decode: (text) => resets.apply(decodeTable(ConsumerOffsetSerializeWrapper, text).offsetTable),
  }
}

/**
 * config/replicaState.json, which Apache does not have:
 * `{"wasSlave":false,"slaves":[1,2],"origin":"unproven","takeBackFrom":1,"isChosen":false}`. The last two members are there
 * only during a tail recovery, and `"absent":[[2,4096]]` only while a replica is not connected.
 */
export function replicaStateTable(state: ReplicaState): PersistedTable {
  return {
    name: 'replicaState',
    encode: () => {
      const { origin, slaves, tailRecovery, wasSlave } = state
      const fields: [string, JsonOutput][] = [
        ['wasSlave', wasSlave],
        ['slaves', [...(slaves ?? [])]],
        ['origin', origin],
      ]
      if (state.absent.size > 0) fields.push(['absent', [...state.absent]])
      if (state.converted) fields.push(['converted', new Map(Object.entries(state.converted))])
      if (tailRecovery !== null)
        fields.push(['takeBackFrom', tailRecovery.brokerId], ['isChosen', tailRecovery.isChosen])
      return jsonText(new Map(fields), 'pretty')
    },
    decode: (text) => {
      const { absent, converted, isChosen, origin, slaves, takeBackFrom, wasSlave } = JSON.parse(
        text,
      ) as Record<string, unknown>
      const ids = Array.isArray(slaves) ? slaves.filter((id) => Number.isSafeInteger(id)) : null
      state.load(wasSlave === true, ids as number[] | null)
      for (const entry of Array.isArray(absent) ? absent : [])
        if (Array.isArray(entry) && entry.every(Number.isSafeInteger))
          state.absent.set(entry[0], entry[1])
      if (isConvertedMember(converted)) state.converted = converted
      if (origin === 'copied' || origin === 'own') state.origin = origin
      if (typeof takeBackFrom === 'number')
        state.tailRecovery = { brokerId: takeBackFrom, isChosen: isChosen === true }
    },
  }
}

/** config/identity.json, which Apache does not have: `{"storeId":"…","replicaSetId":"…"}`. */
export function identityTable(identity: StoreIdentity): PersistedTable {
  return {
    name: 'identity',
    encode: () => {
      const { replicaSetId, storeId } = identity
      const fields = new Map<string, JsonOutput>([['storeId', storeId]])
      return jsonText(fields.set('replicaSetId', replicaSetId), 'pretty')
    },
    decode: (text) => {
      const { replicaSetId = null, storeId } = JSON.parse(text) as Record<string, unknown>
      if (!isIdentityId(storeId) || (replicaSetId !== null && !isIdentityId(replicaSetId))) {
        throw new ApogeeError('STORE_IDENTITY_MALFORMED', 'an id must have 24 hexadecimal digits')
      }
      identity.load(storeId, replicaSetId)
    },
  }
}

/** config/deletedGroups.json, which Apache does not have: `{"deletedGroups":[["billing",[1700000000000,0]]]}`. */
export function deletedGroupTable(deleted: DeletedGroups): PersistedTable {
  return {
    name: 'deletedGroups',
    ...streamedText(() => new Map([['deletedGroups', new JsonItems(deleted.entries())]])),
    decode: (text) => {
      const { deletedGroups } = JSON.parse(text) as { deletedGroups?: unknown }
      deleted.load(groupDeletionsOf(deletedGroups))
    },
  }
}
