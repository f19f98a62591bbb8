import { equal, ok, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { applyNow } from '@apogee/env'
import { simEnv } from '@apogee/env/sim'
import { restoreCore } from './restore-core.ts'

const OPTIONS = {
  id: 'n0',
  peers: { n0: 'a:1', n1: 'b:1', n2: 'c:1' },
  preferredLeaders: [],
  folder: '/raft',
  firstTerm: 3,
  storeRole: 'master' as const,
}
const LOG = { replication: { appended: 500, minOffset: 0 }, isDoubtful: false }

test('a log that may lack synced records stays doubtful when the node starts again', () => {
  const env = simEnv(1)
  env.disk.makeFolder('/raft')
  equal(restoreCore(OPTIONS, env, LOG).core.isDoubtful, false)
  equal(restoreCore(OPTIONS, env, { ...LOG, isDoubtful: true }).core.isDoubtful, true)
  const { core } = restoreCore(OPTIONS, env, LOG)
  equal(core.isDoubtful, true)
  equal(core.term, 3)
})

test('states that the disk does not take leave the last one as it is', () => {
  const env = simEnv(1)
  env.disk.makeFolder('/raft')
  const { core, persistent } = restoreCore(OPTIONS, env, LOG)
  persistent.save({ isDoubtful: false, isNew: false, term: 4, vote: 'n1' })
  env.disk.faults.failWhen(({ kind }) => kind === 'write', { code: 'EIO' }, 2)
  throws(() => persistent.save(core), { code: 'EIO' })
  throws(() => persistent.save(core), { code: 'EIO' })
  const again = restoreCore(OPTIONS, env, LOG).core
  equal(`${again.term} ${again.vote}`, '4 n1')
})

test('a node does not start when it cannot write down that its log is doubtful', () => {
  const env = simEnv(1)
  env.disk.makeFolder('/raft')
  env.disk.faults.failWhen(({ kind }) => kind === 'sync', { code: 'EIO' })
  throws(() => restoreCore(OPTIONS, env, { ...LOG, isDoubtful: true }), { code: 'EIO' })
})

const FILES = ['/raft/state-0', '/raft/state-1', '/apogee.raft']

test('damage to any one or two state files never lets a node forget its vote unawares', () => {
  for (const harm of ['flip', 'truncate', 'delete', 'revert']) {
    for (let subset = 1; subset < 14; subset++) {
      // Odd and even numbers of saves put the latest state into either file.
      const victims = FILES.filter((_, at) => (subset % 7) & (1 << at))
      const env = simEnv(1)
      const { disk } = env
      const { persistent } = restoreCore(OPTIONS, env, LOG)
      const before = disk.contents()
      for (let term = subset < 7 ? 6 : 7; term <= 9; term++)
        persistent.save({ isDoubtful: false, isNew: false, term, vote: 'n1' })
      for (const path of victims) {
        if (harm === 'flip') disk.corrupt(path, 30, 1)
        else if (harm === 'delete') disk.remove(path)
        else {
          const bytes = before.get(path)!.subarray(0, harm === 'revert' ? undefined : 9)
          applyNow(disk, [{ kind: 'replace', path, chunks: [bytes] }])
        }
      }
      const restored = restoreCore({ ...OPTIONS, wasStoppedCleanly: true }, env, LOG)
      const { isDoubtful, term, vote } = restored.core
      const about = `${harm} ${victims.join()}`
      ok(isDoubtful || (term === 9 && vote === 'n1'), about)
      if (victims.length < 2) equal(isDoubtful, false, about)
      equal(restored.persistent.files.damagedAtLoad.length > 0, victims.length > 0, about)
    }
  }
})
