// Runs an operator's sequences on a single master of the checkout, and of 0.7.0 for comparison.
import { deepEqual } from 'node:assert/strict'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { isReleaseRun } from '@apogee/base/testing'
import { Breach } from '@apogee/base/testing/breach'
import { SECURED } from '@apogee/broker/testing'
import { nodeEnv } from '@apogee/env/node'
import { SETTINGS } from '../../sim/damage/site.ts'
import { delayLevels } from '../../sim/damage/workload.ts'
import { sourceTreeOf } from '../differential/servers.ts'
import type { BrokerNode } from '../harness/broker-node.ts'
import { apogeeBin } from '../harness/builds.ts'
import { Cluster } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import type { BrokerConf } from '../harness/target.ts'
import { isSelected } from '../programs/driver.ts'
import { type Action, NEWEST_LOG_FILE, OLDEST_LOG_FILE, Operator } from './operator-actions.ts'
import { OperatorSequence, type Sequence } from './operator-sequence.ts'
import { RealMember } from './real-member.ts'

const WAIT_MS = 25_000
const PATIENCE_MS = 40_000

type Release = 'checkout' | '0.7.0'
interface Case extends Partial<Sequence> {
  /** The broker that runs in between, if it is another one. */
  readonly other?: 'apache' | '0.7.0'
}

const all = (kind: Action['kind'], ...entries: string[]): Action[] =>
  entries.map((entry) => ({ kind, entry }))

const CASES: Readonly<Record<string, Case>> = {
  'recovery.md#files-were-missing-and-are-back: a late mount': {
    actions: all('hide', 'commitlog'),
  },
  'a late mount with kills and sends': {
    actions: all('hide', 'commitlog'),
    kills: [true, true],
    sends: true,
  },
  'the oldest file moved aside': { actions: all('hide', OLDEST_LOG_FILE), sends: true },
  'the newest file moved aside': { actions: all('hide', NEWEST_LOG_FILE) },
  'recovery.md#parts-of-a-store-are-from-different-times: a restore of four directories': {
    actions: all('restore', 'commitlog', 'consumequeue', 'index', 'config'),
    sends: true,
  },
  'a late mount under Apache': { actions: all('hide', 'commitlog'), other: 'apache' },
  'a late mount after a downgrade': { actions: all('hide', 'commitlog'), other: '0.7.0' },
}

async function commandOf(release: Release): Promise<string[]> {
  if (release === 'checkout') return [apogeeBin, 'broker']
  return [join(await sourceTreeOf(release), 'packages/apogee/bin/apogee.js'), 'broker']
}

async function runOnce(node: BrokerNode, other: 'apache' | '0.7.0'): Promise<void> {
  const { command, conf, kind } = node
  if (other === 'apache') {
    node.kind = other
    node.conf = Object.fromEntries(Object.entries(conf).filter(([key]) => !(key in SECURED)))
  } else node.command = await commandOf(other)
  await node.start()
  await node.stop()
  Object.assign(node, { command, conf, kind })
}

/** Resolves to the problems that clients have observed. */
async function run(release: Release, { other, ...given }: Case): Promise<string[]> {
  const command = await commandOf(release)
  const secured = SECURED as BrokerConf
  const cluster = await Cluster.prepare({
    dir: temporaryFolder('integrity-operator'),
    topology: 'masters',
    conf: { ...SETTINGS, ...secured, messageDelayLevel: delayLevels(WAIT_MS) },
    namesrvConf: secured,
  })
  const [node, env] = [cluster.master, nodeEnv()]
  node.command = command
  const victim = new RealMember(node)
  const sequence = new OperatorSequence(
    {
      topology: 'single',
      members: [victim],
      env,
      patienceMs: PATIENCE_MS,
      victim,
      operator: new Operator(() => env.disk, node.storeDir),
      kill: () => node.kill(),
      ...(other && { runOther: () => runOnce(node, other) }),
    },
    { actions: [], kills: [false, false], sends: false, waitMs: WAIT_MS, ...given },
  )
  try {
    return (await sequence.run()).map(({ text }) => text)
  } catch (error) {
    if (error instanceof Breach) return [error.message]
    throw error
  } finally {
    await sequence.trial.session.close()
    await cluster.kill()
  }
}

describe('the checkout delivers every message and keeps every table', { concurrency: 2 }, () => {
  for (const [title, one] of Object.entries(CASES).filter(([name]) => isSelected(name))) {
    if (isReleaseRun()) {
      if (one.other === undefined)
        test(title, async () => deepEqual(await run('checkout', one), []))
      continue
    }
    test(title, async (t) => {
      const [now, before] = await Promise.all([run('checkout', one), run('0.7.0', one)])
      t.diagnostic(`0.7.0 has ${before.length} problems: ${before.slice(0, 3).join('; ')}`)
      deepEqual(now, [])
    })
  }
})
