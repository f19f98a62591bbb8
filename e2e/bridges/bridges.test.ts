// Apogee and Apache RocketMQ work together: replication in both directions, the migration of a whole cluster,
// and clients of both products while a master dies. Three tests run at the same time, because they mostly wait for
// Apache's timers.
import { after, describe, test } from 'node:test'
import { isReleaseRun } from '@apogee/base/testing'
import { endAllProcesses } from '../harness/processes.ts'
import { failover } from './failover-clients.ts'
import { walk } from './migration.ts'
import { seed } from './options.ts'
import { ourSlave, theirSlave } from './replication.ts'

const timeout = 600_000
const withApache = { timeout, skip: isReleaseRun() }

describe(`Apogee and Apache in one cluster, seed ${seed}`, { concurrency: 3 }, () => {
  after(endAllProcesses)

  test("a slave of Apache's follows our master and goes on as master", withApache, theirSlave)

  test("our slave follows Apache's master", withApache, ourSlave)

  test('an Apache master moves to another machine without failed sends', withApache, walk)

  test('clients of every vendor lose nothing when a master is killed', { timeout }, failover)
})
