// Cuts the power of all brokers of a Raft group at the same moment, under load. Each of them must still have every
// message with SEND_OK.

import { deepEqual, ok } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { randomSeed, runCount } from '@apogee/base/testing'
import { readMember } from '../cluster/read-member.ts'
import { Cluster } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { History } from '../kill/history.ts'
import { Load, queues, topic } from '../kill/load.ts'
import { requireTools } from './tools.ts'
import { LoopVolume, nameAnotherBoot } from './volume.ts'

const SEED = randomSeed()
const CUTS = runCount({ quick: 3 })

describe(`a Raft group that loses power, seed ${SEED}`, () => {
  let volume: LoopVolume
  let group: Cluster

  before(async () => {
    await requireTools()
    volume = await LoopVolume.create('ext4', 3072)
    group = await Cluster.start({
      dir: temporaryFolder('raft-power'),
      topology: 'raft',
      stores: volume.path,
    })
  })
  after(async () => {
    await group?.kill()
    await volume?.dispose()
  })

  test(`has what was SEND_OK on every broker after ${CUTS} power cuts of all`, async (t) => {
    await group.createTopic(topic, queues)
    const history = new History()
    const random = new Prng(SEED)
    let nextId = 0
    for (let cut = 0; cut < CUTS; cut++) {
      const load = new Load(history, random, nextId, new Map())
      await load.start((await group.leader()).address)
      await load.waitForAcknowledged(51, 30_000)
      await sleep(random.below(1000))
      const power = await volume.armPowerCut()
      await power.cut()
      await load.stop()
      nextId = load.nextId
      for (const server of group.nodes) await server.kill()
      await volume.remount()
      for (const { storeDir } of group.nodes) nameAnotherBoot(storeDir)
      await group.startNodes()
      await group.waitForLeader('AfterPowerCut')
      await group.waitUntilInSync()
      for (const { address, name } of group.nodes) {
        const problems = history.judge(await readMember(group, address))
        deepEqual(problems.slice(0, 5), [], `${name}, cut ${cut}, seed ${SEED}`)
      }
    }
    t.diagnostic(`${history.acknowledged.size} messages were SEND_OK in ${CUTS} power cuts`)
    ok(history.acknowledged.size > 50 * CUTS, 'the group was under load')
  })
})
