// Replaces every broker of a Raft group, with the commands that an operator would use, while clients send and consume.

import { afterEach, describe, type TestContext, test } from 'node:test'
import { apogeeCommand } from '../harness/apogee.ts'
import { Cluster, RAFT_GROUP } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { USERS_TOPIC, Users } from './users.ts'

const CHANGED_MS = 30_000

interface MemberLine {
  id: string
  role: string
}

let group: Cluster

async function broker(...words: readonly string[]): Promise<string> {
  const all = ['broker', ...words, '-b', RAFT_GROUP, '-n', group.namesrv.address]
  return await apogeeCommand(all)
}

/** Waits until the group has exactly these members, and no change is under way. */
async function untilMembers(ids: readonly string[]): Promise<void> {
  let text = ''
  const isSettled = async (): Promise<boolean> => {
    text = await broker('members', '-o', 'json')
    const { items: members } = JSON.parse(text) as { items: MemberLine[] }
    const settled = members.filter(({ role }) => role === 'leader' || role === 'follower')
    const found = settled.map(({ id }) => id).sort()
    return members.length === ids.length && found.join() === [...ids].sort().join()
  }
  await until(`members ${ids.join()}`, CHANGED_MS, isSettled, { failFast: true, state: () => text })
}

async function replaceAll(t: TestContext): Promise<void> {
  const dir = temporaryFolder('raft-members')
  group = await Cluster.start({ dir, topology: 'raft' })
  await group.createTopic(USERS_TOPIC, 4)
  const users = await Users.start(group.namesrv.address, dir)
  try {
    for (const name of ['n3', 'n4', 'n5']) {
      const newcomer = await group.placeNewcomer(name)
      group.nodes.push(newcomer)
      await newcomer.start()
      await broker('add-member', '-m', name, '-p', newcomer.haAddress)
      await untilMembers(group.nodes.map((node) => node.name))
      const old = group.nodes.shift()!
      await broker('remove-member', '-m', old.name, '--yes')
      await untilMembers(group.nodes.map((node) => node.name))
      await old.stop()
    }
    await untilMembers(['n3', 'n4', 'n5'])
    await users.judge(t, 500)
    await group.waitUntilInSync()
  } finally {
    await users.kill()
  }
}

describe('the members of a Raft group', () => {
  afterEach(() => group?.kill())

  test('are all replaced while clients send and consume, and nothing is lost', replaceAll)
})
