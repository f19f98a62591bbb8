import { equal } from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { test } from 'node:test'
import { Pool } from './pool.ts'

test('a pool replaces a crashed worker, and kills one that does not end after close()', async (t) => {
  const children: ChildProcess[] = []
  const onChild = (message: unknown): void => {
    children.push((message as { process: ChildProcess }).process)
  }
  subscribe('child_process', onChild)
  const pool = new Pool({ size: 1, program: './stuck-worker.fixture.ts' })
  const crashed = await pool.run({ simulator: 'raft', seed: 0 })
  equal(crashed.breach, 'crash: the process ended with SIGKILL')
  equal((await pool.run({ simulator: 'raft', seed: 1 })).breach, null)
  unsubscribe('child_process', onChild)

  const exited = once(children[1]!, 'exit')
  t.mock.timers.enable({ apis: ['setTimeout'] })
  pool.close()
  t.mock.timers.runAll()
  const [, signal] = await exited
  equal(signal, 'SIGKILL')
})
