// Tests of how the chart's pods stop. They need helm, but no control plane.
import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { testFolder } from 'apogee/testing'
import { rootFolder } from '../harness/builds.ts'
import { mustRun, RunningProcess } from '../harness/processes.ts'
import { chartFolder, documentedCommands } from './release.ts'
import { BACKUP, type Manifest, MONITORING, render } from './templates.ts'

const timeoutMs = 60_000
const objects = await render(['witness.enabled=true', ...BACKUP, ...MONITORING])

type Container = Manifest['spec']['containers'][number]

function podSpec({ kind, spec }: Manifest): Manifest['spec'] {
  if (kind === 'CronJob') return podSpec(spec['jobTemplate'] as Manifest)
  return kind === 'Pod' ? spec : spec.template.spec
}

function containers(...kinds: string[]): Container[] {
  return objects
    .filter(({ kind }) => kinds.includes(kind))
    .flatMap((one) => podSpec(one).containers)
}

test('a failed startup or liveness probe ends every server within seconds', () => {
  const probes = containers('StatefulSet').flatMap((one) => [one.startupProbe, one.livenessProbe])
  deepEqual(
    probes.map((probe) => probe.terminationGracePeriodSeconds),
    [5, 5, 5, 5, 5, 5],
  )
})

test("process 1 of every pod is the image's entry point, which forwards signals", () => {
  const dockerfile = readFileSync(join(rootFolder, 'Dockerfile'), 'utf8')
  const [, entrypoint] = /^ENTRYPOINT \["(.+)"\]$/m.exec(dockerfile)!
  deepEqual(
    containers('StatefulSet', 'Job', 'CronJob', 'Pod').map(({ command }) => command[0]),
    Array.from({ length: 7 }, () => entrypoint),
  )
})

test('a NameServer outlives its place in the Service, within its grace period', () => {
  const set = objects.find(
    ({ kind, metadata }) => kind === 'StatefulSet' && metadata.name.endsWith('-namesrv'),
  )
  const spec = podSpec(set!)
  deepEqual(spec.containers[0]!.lifecycle.preStop.exec.command.slice(-2), ['sleep', '5'])
  equal(spec['terminationGracePeriodSeconds'], 50)
})

test('a server skips the wait of a planned stop only while it starts', async (t) => {
  const folder = testFolder(t)
  const guard = readFileSync(join(chartFolder, 'files/pre-stop.sh'), 'utf8')
  writeFileSync(join(folder, 'apogee-health'), '#!/bin/sh\necho "$HEALTH"\n', { mode: 0o755 })
  for (const { lifecycle } of containers('StatefulSet')) {
    // Only the guard may run on this machine, because the wait of a broker signals process 1.
    deepEqual(lifecycle.preStop.exec.command.slice(0, 3), ['sh', '-c', guard])
    const args = ['-c', guard, 'pre-stop', 'printf', 'waits']
    for (const [health, expected] of [
      ['no server has started', ''],
      ['broker is not ready: starting', ''],
      ['broker is not ready: not ready', 'waits'],
      ['ready', 'waits'],
    ] as const) {
      const env = { PATH: `${folder}:${process.env['PATH']}`, HEALTH: health }
      equal(await mustRun({ command: 'sh', args, env, timeoutMs }), expected, health)
    }
  }
})

test('SIGTERM reaches a running backup, and the job waits for it and skips the remaining brokers', async (t) => {
  const folder = testFolder(t)
  const backup = `trap 'echo "stopped $3" >>events; exit 143' TERM
    echo "started $3" | tee -a events
    for _ in $(seq 600); do sleep 0.1; done`
  writeFileSync(join(folder, 'admin'), backup)
  const script = containers('CronJob')[0]!.command.at(-1)!.replace('/etc/apogee/admin', 'admin')
  const job = new RunningProcess({
    name: 'backup',
    command: 'sh',
    args: ['-c', script],
    cwd: folder,
    env: { BROKER_NAMES: 'broker-a broker-b' },
    logFile: join(folder, 'log'),
  })
  await job.waitForLine(/started/, timeoutMs)
  const { code } = await job.stop(timeoutMs)
  equal(readFileSync(join(folder, 'events'), 'utf8'), 'started broker-a\nstopped broker-a\n')
  equal(code, 143)
})

test("the documented restore Job keeps the image's entry point and the chart's volume ownership policy", () => {
  const commands = documentedCommands('Restore')
  match(commands, /fsGroupChangePolicy: OnRootMismatch/)
  ok(!commands.includes('command:'))
})
