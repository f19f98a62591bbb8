// Runs the commands of docs/operating/backup.md against a secured Raft group. Only paths, ports and the time are replaced.

import { deepEqual, equal, match, notEqual } from 'node:assert/strict'
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { apogeeBin, rootFolder } from '../harness/builds.ts'
import {
  endAllProcesses,
  freePorts,
  mustRun,
  RunningProcess,
  runCommand,
  temporaryFolder,
} from '../harness/processes.ts'

const timeoutMs = 120_000
const cwd = temporaryFolder('backup-manual')
const page = readFileSync(join(rootFolder, 'docs/operating/backup.md'), 'utf8')
/** The blocks that need a bucket run in backup-remote.test.ts. */
const blocks = [...page.matchAll(/```sh\n([^`]+)```/g)]
  .map((found) => found[1]!)
  .filter((block) => !block.includes('backup-remote.sh'))
const port = await freePorts(51)
const env = { PATH: `${cwd}/bin:${process.env['PATH']}`, HOME: cwd, XDG_CONFIG_HOME: cwd }
const START = `apogee cluster start --mode raft --secure --base-port ${port} --detach --set dLegerStopForwardMillis=0`
const TAIL = 'apogee tail orders --from first --no-follow'

mkdirSync(join(cwd, 'bin'))
const launcher = `#!/bin/sh\nexec '${process.execPath}' '${apogeeBin}' "$@"\n`
writeFileSync(join(cwd, 'bin/apogee'), launcher, { mode: 0o755 })

function shell(script: string): Parameters<typeof mustRun>[0] {
  return { command: 'sh', args: ['-ec', script], cwd, env, timeoutMs }
}

const run = (script: string): Promise<string> => mustRun(shell(script))

function nextBlock(): string {
  return blocks
    .shift()!
    .replaceAll('29876', String(port + 50))
    .replaceAll('ns1:9876', `127.0.0.1:${port}`)
    .replaceAll('/backups', 'backups')
    .replaceAll('/var/lib/apogee/broker-a', 'cluster/broker-a-2')
    .replaceAll('/etc/apogee', 'cluster')
}

/** The variable names the live cluster, where a second master would be rejected or would replace the leader. */
async function rehearse(): Promise<void> {
  const rehearsal = new RunningProcess({
    ...shell(nextBlock()),
    env: { ...env, NAMESRV_ADDR: `127.0.0.1:${port}` },
    name: 'rehearsal',
    logFile: join(cwd, 'rehearsal.log'),
    hasGroup: true,
  })
  await rehearsal.waitForLine(/boot_success.*broker-a|broker-a.*boot_success/, timeoutMs)
  match(await run(nextBlock()), /saved/)
  rehearsal.kill()
  await rehearsal.exited
  const mentioned = readFileSync(rehearsal.logFile, 'utf8').match(/(?<=127\.0\.0\.1:)\d+/g) ?? []
  deepEqual(
    mentioned.map(Number).filter((one) => one >= port && one < port + 50),
    [],
  )
  for (const command of [
    `apogee broker -n 127.0.0.1:${port}`,
    `apogee start --namesrv-port 0 --set namesrvAddr=127.0.0.1:${port}`,
    'ROCKETMQ_BROKER_ROLE=SLAVE apogee start --namesrv-port 0',
  ]) {
    const { stderr, stdout } = await runCommand(shell(`${command} --port 0 --store rehearsal`))
    match(stdout + stderr, /REHEARSAL_NOT_ISOLATED/, command)
  }
}

after(async () => {
  await runCommand(shell('apogee cluster stop'))
  await endAllProcesses()
})

test('the manual backs up, rehearses, and rolls back with new secrets', async () => {
  await run(`${START}; apogee send orders saved
    APOGEE_NEW_PASSWORD=shop-password apogee access grant shop --sends-to orders`)
  const [backUp, verify] = [nextBlock(), nextBlock()]
  await run(backUp)
  await run(
    page
      .match(/^ {4}apogee metadata .*/gm)!
      .join('\n')
      .replace('# scripts add', ''),
  )
  await rehearse()
  await run(`apogee topic delete orders -c DefaultCluster --yes\n${backUp}`)
  const listedTimes = async (): Promise<string[]> =>
    (await run(verify)).match(/(?<=^ *)\d{4}-\S+Z/gm) ?? []
  const times = await listedTimes()
  equal(times.length, 2)

  await run('apogee cluster stop')
  renameSync(join(cwd, 'cluster'), join(cwd, 'lost'))
  // The new installation generates its secrets, and its NameServer stores the new users.
  await run(`${START}; apogee cluster stop; rm -r cluster/broker-*/store`)
  await run(nextBlock())
  rmSync(join(cwd, 'cluster/broker-a-2/store'), { recursive: true })
  await run(nextBlock().replace('2026-01-31T08:00:00Z', times[0]!))
  await run(nextBlock())
  equal(blocks.length, 0)
  await run(START)
  const as = (user: string, key: string): string =>
    `APOGEE_ACCESS_KEY=${user} APOGEE_SECRET_KEY=${key}`
  match(await run(`${as('admin', '$(cat cluster/secrets/admin.password)')} ${TAIL}`), /saved/)
  await run(`${as('shop', 'shop-password')} apogee send orders new`)
  for (const [user, file] of [
    ['admin', 'admin.password'],
    ['apogee-server', 'cluster.secret'],
  ] as const) {
    const old = readFileSync(join(cwd, 'lost/secrets', file), 'utf8').trim()
    notEqual((await runCommand(shell(`${as(user, old)} ${TAIL}`))).code, 0, user)
  }
  await run(`apogee doctor\n${backUp}`)
  deepEqual((await listedTimes()).slice(0, -1), times)
  await run(`${backUp.trim()} --keep 0`)
  equal((await listedTimes()).length, 1)
})
