import { deepEqual, doesNotMatch, equal, match, notEqual } from 'node:assert/strict'
import { chmodSync, existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { contextFilePath, loadContexts } from '../../cli/context/context-file.ts'
import { type BrokerSources, brokerSettings } from '../../config/broker-settings.ts'
import { namesrvSettings } from '../../config/namesrv-settings.ts'
import { testFolder } from '../../testing/apogee-process.ts'
import { type CliResult, runCli } from '../../testing/run-cli.ts'

class Machine {
  readonly folder: string
  readonly environment: Record<string, string>

  constructor(t: TestContext) {
    this.folder = testFolder(t)
    this.environment = { XDG_CONFIG_HOME: this.folder }
  }

  file(name: string, text: string): string {
    const path = join(this.folder, name)
    writeFileSync(path, text)
    return path
  }

  enable(...words: string[]): Promise<CliResult> {
    return runCli(['access', 'enable', ...words], { environment: this.environment })
  }

  contexts(): ReturnType<typeof loadContexts> {
    return loadContexts(contextFilePath(this.environment))
  }
}

const modeOf = (path: string): number => statSync(path).mode & 0o777
const sources = (path: string): BrokerSources => ({
  path,
  flags: [],
  environment: {},
})

test('files keep their comments and mode, refer to the secrets, and stay as they are the second time', async (t) => {
  const machine = new Machine(t)
  const store = `storePathRootDir=${join(machine.folder, 'store')}`
  const broker = machine.file('broker.conf', `# Ours.\nnamesrvAddr=ns:9876\n${store}\n`)
  const namesrv = machine.file('namesrv.conf', '')
  chmodSync(broker, 0o640)
  const first = await machine.enable('-c', broker, '-c', namesrv, '--count-only')
  match(first.err, /other machines, copy \S+secrets there/)
  const secret = join(machine.folder, 'secrets', 'admin.password')
  deepEqual([broker, secret, join(secret, '..')].map(modeOf), [0o640, 0o600, 0o700])
  const password = readFileSync(secret, 'utf8').trim()
  const text = readFileSync(broker, 'utf8')
  match(text, /^# Ours\.\n/)
  doesNotMatch(`${text}${first.out}${first.err}`, new RegExp(password))
  const { values } = brokerSettings(sources(broker)).config
  const { config } = namesrvSettings(sources(namesrv))
  match(values.initAuthenticationUser, new RegExp(password))
  equal(values.innerClientAuthenticationCredentials, config.innerClientAuthenticationCredentials)
  deepEqual([values.authorizationEnabled, config.accessControlDryRun], [true, true])
  const { nameservers, secretKey } = machine.contexts().contexts['cluster']!
  deepEqual([nameservers, secretKey], [['ns:9876'], password])

  const enforcing = text.replace('DryRun=true', 'DryRun=false')
  writeFileSync(broker, enforcing)
  const again = await machine.enable('-c', broker, '--count-only')
  match(again.out, /^Access control is already on\./)
  equal(readFileSync(broker, 'utf8'), enforcing)
})

test('credentials that one file has serve the others, without being copied into them', async (t) => {
  const machine = new Machine(t)
  const inner =
    'innerClientAuthenticationCredentials={"accessKey":"s","secretKey":"of-the-servers"}'
  const [broker, namesrv] = [machine.file('broker.conf', inner), machine.file('namesrv.conf', '')]
  equal((await machine.enable('-c', broker, '-c', namesrv, '--no-context')).code, 0)
  doesNotMatch(readFileSync(namesrv, 'utf8'), /of-the-servers/)
  match(
    namesrvSettings(sources(namesrv)).config.innerClientAuthenticationCredentials,
    /of-the-servers/,
  )
  equal(machine.contexts().current, null)
})

test('each store gets secrets and a context of its own, and wrong options write nothing', async (t) => {
  const machine = new Machine(t)
  const [a, b] = [join(machine.folder, 'a'), join(machine.folder, 'b')]
  for (const words of [
    ['--dir', b],
    ['-n', 'a:b'],
    ['--secrets', b],
  ]) {
    notEqual((await machine.enable('--store', a, ...words)).code, 0)
  }
  equal(existsSync(a), false)
  for (const store of [a, b, a]) await machine.enable('--store', store)
  const { contexts, current } = machine.contexts()
  deepEqual([Object.keys(contexts), current], [['local', 'local-2'], 'local'])
  notEqual(contexts['local']!.secretKey, contexts['local-2']!.secretKey)
  equal(modeOf(join(a, 'secrets', 'access.conf')), 0o600)
})
