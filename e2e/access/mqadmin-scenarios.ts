// The commands of Apache's mqadmin for users and rules. It reads its keys from conf/tools.yml for each command.
import { doesNotMatch, equal, match } from 'node:assert/strict'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { RequestCode } from '@apogee/protocol'
import type { ClientProgram, CommandArguments } from '../harness/client-program.ts'
import { startMqadmin } from '../harness/java-client.ts'
import { type Keys, RawClient } from '../harness/raw-client.ts'
import { CLUSTER_NAME } from '../harness/target.ts'
import { ADMIN } from './conf.ts'
import type { Scenario, Scene } from './scene.ts'

export class Mqadmin {
  private readonly program: ClientProgram
  private readonly toolsFile: string

  private constructor(program: ClientProgram, toolsFile: string) {
    this.program = program
    this.toolsFile = toolsFile
  }

  static async start(namesrvAddr: string, dir: string): Promise<Mqadmin> {
    const toolsFile = join(dir, 'mqadmin', 'conf', 'tools.yml')
    mkdirSync(dirname(toolsFile), { recursive: true })
    return new Mqadmin(await startMqadmin(namesrvAddr, dir), toolsFile)
  }

  /** Returns what a command prints when mqadmin has these keys. */
  async runAs(keys: Keys | null, command: string, args: CommandArguments): Promise<string> {
    if (keys === null) rmSync(this.toolsFile, { force: true })
    else
      writeFileSync(this.toolsFile, `accessKey: ${keys.accessKey}\nsecretKey: ${keys.secretKey}\n`)
    return (await this.program.run(command, args)).output
  }

  /** Runs a command as the administrator. It must not fail. */
  async run(command: string, args: CommandArguments): Promise<string> {
    const output = await this.runAs(ADMIN, command, args)
    doesNotMatch(output, /Exception|usage:/)
    return output
  }

  async kill(): Promise<void> {
    await this.program.kill()
  }
}

/** Returns the remark with which the broker refuses this user the offset of the topic; `served` when it does not. */
async function verdict({ servers, topic }: Scene, keys: Keys): Promise<string> {
  const raw = await RawClient.connect(servers.brokerAddr)
  raw.keys = keys
  const answer = await raw.request(RequestCode.GET_MAX_OFFSET, { topic, queueId: 0 })
  raw.close()
  return answer.code === 0 ? 'served' : (answer.remark ?? '')
}

async function lifeOfUser(admin: Mqadmin, scene: Scene, at: CommandArguments): Promise<void> {
  const u = `${scene.topic}-user`
  const [s, r] = [`User:${u}`, `Topic:${scene.topic}`]
  const first = { accessKey: u, secretKey: 'first-password' }
  const second = { accessKey: u, secretKey: 'second-password' }
  const run = (command: string, args: CommandArguments): Promise<string> =>
    admin.run(command, { ...at, ...args })
  match(await run('createUser', { u, p: first.secretKey, t: 'Normal' }), /success/)
  match(await run('getUser', { u }), new RegExp(`${u}\\s.*Normal\\s+enable`))
  match(await verdict(scene, first), /no matched policies/)
  await run('createAcl', { s, r: `${r},Group:other*`, a: 'Get,Sub', i: '127.0.0.0/8', d: 'Allow' })
  match(await run('getAcl', { s }), new RegExp(`${s}\\s+Custom\\s+${r}\\s.*127.0.0.0/8.*Allow`))
  equal(await verdict(scene, first), 'served')
  await run('updateUser', { u, p: second.secretKey })
  match(await verdict(scene, first), /check signature failed/)
  equal(await verdict(scene, second), 'served')
  await run('updateAcl', { s, r, a: 'Get', d: 'Deny' })
  match(await verdict(scene, second), /the decision is deny/)
  await run('deleteAcl', { s, r })
  const left = await run('listAcl', { s: u })
  match(left, /Group:other\*/)
  doesNotMatch(left, /Topic:/)
  await run('updateUser', { u, s: 'disable' })
  match(await run('listUser', { f: u }), new RegExp(`${u}\\s.*disable`))
  match(await verdict(scene, second), /is disabled/)
  await run('deleteUser', { u })
  doesNotMatch(await run('listUser', {}), new RegExp(u))
}

async function copies(admin: Mqadmin, scene: Scene): Promise<void> {
  const { brokerAddr } = scene.servers
  const between = { f: brokerAddr, t: brokerAddr }
  match(await admin.run('copyUser', { ...between, u: scene.reader }), /success/)
  match(await admin.run('copyAcl', { ...between, s: `User:${scene.reader}` }), /success/)
}

async function refusals(admin: Mqadmin, scene: Scene): Promise<void> {
  const args = { b: scene.servers.brokerAddr, u: 'intruder', p: 'password-of-intruder' }
  for (const { keys } of await scene.outsiders()) {
    match(await admin.runAs(keys, 'createUser', args), /CODE: 16/)
  }
  doesNotMatch(await admin.run('listUser', { b: args.b }), /intruder/)
}

export const mqadminScenarios: readonly Scenario<Mqadmin>[] = [
  {
    name: 'users and rules are managed with -c',
    run: (admin, scene) => lifeOfUser(admin, scene, { c: CLUSTER_NAME }),
  },
  {
    name: 'users and rules are managed with -b',
    run: (admin, scene) => lifeOfUser(admin, scene, { b: scene.servers.brokerAddr }),
  },
  { name: 'users and rules are copied', run: copies },
  { name: 'wrong keys, no keys and a normal user create no user', run: refusals },
]
