import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { NO_CLAIM, type StoreClaim } from '@apogee/protocol'
import type { BrokerMember, ReplicaSet } from './broker-table.ts'
import { blockerOf, type Claimant } from './place-conflicts.ts'

const NOW_MS = 60_000

type Facts = Partial<StoreClaim> & { brokerId?: number; clusterName?: string; heldMs?: number }

/** A broker with messages of the replica set `ours`, unless `facts` say otherwise. Its name is its store id and address. */
function broker(name: string, facts: Facts): Claimant & BrokerMember {
  const { brokerId = 0, clusterName = 'c', heldMs = 30_000, ...given } = facts
  const claim = { ...NO_CLAIM, storeId: name, replicaSetId: 'ours', hasMessages: true, ...given }
  const place = { clusterName, brokerName: 'a', brokerId, brokerAddr: name }
  const connectionId = name.charCodeAt(0)
  return { ...place, connectionId, claim, heldSinceMs: NOW_MS - heldMs } as Claimant & BrokerMember
}

const UNKNOWN = { storeId: null, replicaSetId: null, hasMessages: null }
const EMPTY = { replicaSetId: 'theirs', hasMessages: false }
const FOREIGN = { replicaSetId: 'theirs' }
const SLAVE = { brokerId: 1 }

const cases: readonly [what: string, claimant: Facts, members: Facts[], blocker: number | null][] =
  [
    ['an empty store with a higher version', { ...EMPTY, stateVersion: 9 }, [{}], 0],
    ['a foreign store with a higher version', { ...FOREIGN, stateVersion: 9 }, [{}], 0],
    ['a successor', { stateVersion: 1 }, [{}], null],
    ['an empty successor', { stateVersion: 1, hasMessages: false }, [{}], 0],
    ['a replica with the same version', {}, [{}], 0],
    ['a predecessor that has served for longer', { servingMs: 50_000 }, [{ stateVersion: 1 }], 0],
    ['a store with messages against an empty one', {}, [{ ...EMPTY, stateVersion: 9 }], null],
    ['the master that has served for longer', { servingMs: 50_000 }, [FOREIGN], null],
    ["an empty store against Apache's broker", { ...EMPTY, stateVersion: 9 }, [UNKNOWN], 0],
    ["Apache's broker against a store with messages", UNKNOWN, [{}], 0],
    ["Apache's broker against an empty store", UNKNOWN, [EMPTY], null],
    [
      'a leader of an earlier version',
      { ...UNKNOWN, stateVersion: 2 },
      [{ stateVersion: 1 }],
      null,
    ],
    ['a leader after one of an earlier version', { stateVersion: 2 }, [UNKNOWN], null],
    ['an empty master beside a slave with messages', EMPTY, [SLAVE], null],
    ['an empty leader beside a follower with messages', { ...EMPTY, isElected: true }, [SLAVE], 0],
    ['a foreign slave against a replica', { ...SLAVE, ...FOREIGN }, [{}, SLAVE], 1],
    ['a replica against a foreign slave', SLAVE, [{}, { ...SLAVE, ...FOREIGN }], null],
    ['an empty slave against one with messages', { ...SLAVE, hasMessages: false }, [SLAVE], 0],
    ['a slave with messages against an empty one', SLAVE, [{ ...SLAVE, ...EMPTY }], null],
    ['a slave of another cluster', { ...SLAVE, ...FOREIGN, clusterName: 'd' }, [{}], 0],
    ['a replica whose cluster is being renamed', { ...SLAVE, clusterName: 'd' }, [{}], null],
  ]

for (const [what, facts, held, blocker] of cases) {
  test(`${what} is ${blocker === null ? 'admitted' : 'refused'}`, () => {
    const members = held.map((one, i) => broker(String(i), one))
    const group = { members: new Map(members.map((one) => [one.brokerId, one])) }
    const found = blockerOf(broker('new', facts), group as unknown as ReplicaSet, NOW_MS)
    equal(found?.brokerAddr ?? null, blocker === null ? null : String(blocker))
  })
}
