import { equal } from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { testFolder } from '../../testing/apogee-process.ts'
import type { NodeFolder } from './node-folders.ts'
import { NodeProcess } from './node-process.ts'
import { recordedProcess, runningProcess } from './process-identity.ts'

test('a node is recognised although its command line was still empty when it was started', (t) => {
  const folder = testFolder(t)
  const node = new NodeProcess({ name: 'broker-a', folder } as NodeFolder)
  const stateWith = (identity: string): string => {
    writeFileSync(join(folder, 'pid'), JSON.stringify({ pid: process.pid, identity }))
    return node.state
  }
  const { identity } = runningProcess(process.pid)!
  const start = identity.slice(0, identity.indexOf(' '))
  equal(stateWith(identity), 'running')
  equal(stateWith(`${start} `), 'running')
  equal(node.pid, process.pid)
  for (const other of [`${start} another program`, `${start}0 `, `${start.slice(0, -1)} `, '']) {
    equal(stateWith(other), 'killed', other)
    equal(node.pid, null)
  }
})

test('without /proc, the identity of a process does not depend on the time zone or locale', (t) => {
  const folder = testFolder(t)
  writeFileSync(join(folder, 'ps'), '#!/bin/sh\necho "S $TZ $LC_ALL node"\n', { mode: 0o755 })
  const { platform, env } = process
  t.after(() => {
    Object.defineProperty(process, 'platform', { value: platform })
    process.env = env
  })
  Object.defineProperty(process, 'platform', { value: 'darwin' })
  process.env = { PATH: folder, TZ: 'Asia/Shanghai', LC_ALL: 'zh_CN.UTF-8' }
  equal(runningProcess(process.pid)?.identity, 'UTC C node')
  equal(recordedProcess(process.pid, 'Asia/Shanghai zh_CN.UTF-8 node')?.isPaused, false)
  equal(recordedProcess(process.pid, 'UTC C other'), null)
})
