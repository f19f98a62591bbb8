import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import {
  configuredRoleOf,
  openRoleOf,
  type RoleFacts,
  repairRoleOf,
  type StoreRoleFacts,
  storeRoleOf,
} from './start-roles.ts'

const MASTER = configuredRoleOf({ brokerRole: 'SYNC_MASTER', enableDLegerCommitLog: false })
const SLAVE = configuredRoleOf({ brokerRole: 'SLAVE', enableDLegerCommitLog: false })
const MEMBER = configuredRoleOf({ brokerRole: 'SLAVE', enableDLegerCommitLog: true })
const ALONE = { wasSlave: false, slaves: [], absent: new Map<number, number>() }
const FOLLOWED = { ...ALONE, slaves: [1] }

/** The role of the store, and those of the tables without and with the state of a Raft group. */
const ROLES: [title: string, facts: RoleFacts, roles: string][] = [
  ['a single master', { ...MASTER, replicaState: ALONE }, 'alone single single'],
  [
    'a new master',
    { ...MASTER, replicaState: { ...ALONE, slaves: null } },
    'unknown single single',
  ],
  [
    'a promoted slave',
    { ...MASTER, replicaState: { ...ALONE, wasSlave: true } },
    'remote single single',
  ],
  ['a master with a slave', { ...MASTER, replicaState: FOLLOWED }, 'replicated master master'],
  [
    'a master that has missed its slave',
    { ...MASTER, replicaState: { ...ALONE, absent: new Map([[1, 4096]]) } },
    'remote single single',
  ],
  ['a slave', { ...SLAVE, replicaState: ALONE }, 'replicated slave slave'],
  ['a demoted master', { ...SLAVE, replicaState: FOLLOWED }, 'replicated slave slave'],
  ['a Raft member', { ...MEMBER, replicaState: FOLLOWED }, 'member single member'],
]

for (const [title, facts, roles] of ROLES) {
  test(`the roles of ${title}`, () => {
    const found = [openRoleOf(facts, false), repairRoleOf(facts, false), repairRoleOf(facts, true)]
    deepEqual(found, roles.split(' '))
  })
}

test('a standby can repair the log of a single master', () => {
  equal(openRoleOf({ ...MASTER, replicaState: ALONE }, true), 'remote')
  equal(openRoleOf({ ...MASTER, replicaState: FOLLOWED }, true), 'replicated')
})

const EMPTY = {
  isFounder: false,
  logEnd: 0,
  hasUserTables: false,
  wasSlave: false,
  isConverted: false,
}
const STORES: [facts: Partial<StoreRoleFacts>, role: string][] = [
  [{}, 'empty'],
  [{ wasSlave: true }, 'empty'],
  [{ logEnd: 1 }, 'master'],
  [{ hasUserTables: true }, 'master'],
  [{ logEnd: 1, wasSlave: true }, 'slave'],
  [{ logEnd: 1, isConverted: true }, 'slave'],
  [{ isFounder: true }, 'master'],
  [{ isFounder: true, logEnd: 1, wasSlave: true }, 'master'],
]

test('a store enters a Raft group in the role in which it wrote its tables', () => {
  for (const [facts, role] of STORES)
    equal(storeRoleOf({ ...EMPTY, ...facts }), role, JSON.stringify(facts))
})
