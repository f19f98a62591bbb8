import { equal } from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import { sourceTreeOf } from '../differential/servers.ts'
import { rootFolder } from '../harness/builds.ts'
import { endAllProcesses, mustRun, temporaryFolder } from '../harness/processes.ts'
import { confText, KEEP, serve } from './stores.ts'
import { ADMIN, ask, changeUsers, SECURED } from './users.ts'

/** There is no NameServer, whose copy of the users would repeat the deletion. */
const BROKER = 'broker -c broker.conf --store store --port 0'.split(' ')
const SHOP = { username: 'shop' }

test('a user that 0.7.0 has deleted stays deleted, although no file has a new time [full]', async (t) => {
  t.after(endAllProcesses)
  const dir = temporaryFolder('downgrade')
  writeFileSync(join(dir, 'broker.conf'), confText({ ...KEEP, ...SECURED }))
  const run = (command: string, ...args: string[]): Promise<string> =>
    mustRun({ command, args, cwd: dir, timeoutMs: 60_000 })
  const hasUser = async (port: number): Promise<boolean> => {
    const { body, code } = await ask(port, ADMIN, RequestCode.AUTH_LIST_USER, {})
    equal(code, ResponseCode.SUCCESS)
    return body.toString().includes('"shop"')
  }

  const first = await serve(rootFolder, BROKER, dir)
  await changeUsers(first.ports.broker)
  await first.running.stop()
  // In a copy, the IDs of the files do not show a change either.
  await run('mv', 'store', 'before')
  await run('cp', '-a', 'before', 'store')

  const older = await serve(await sourceTreeOf('0.7.0'), BROKER, dir)
  equal(await hasUser(older.ports.broker), true)
  await ask(older.ports.broker, ADMIN, RequestCode.AUTH_DELETE_USER, SHOP)
  await older.running.stop()
  for (const name of ['config/users.json', 'config/users.json.bak'])
    await run('touch', '-c', '-r', `before/${name}`, `store/${name}`)

  const { ports, running } = await serve(rootFolder, BROKER, dir)
  equal(await hasUser(ports.broker), false)
  equal((await running.stop()).code, 0)
})
