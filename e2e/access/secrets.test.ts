// Uses passwords in right and wrong ways, and then searches everything that the servers have written or answered for them.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { ApogeeRequestCode, RequestCode } from '@apogee/protocol'
import { runCli, runToEnd } from 'apogee/testing'
import { temporaryFolder } from '../harness/processes.ts'
import { type Fields, type Keys, RawClient } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { POLLING, WAIT_LIMIT_MS } from './operator.ts'
import { RecordedCluster } from './recorded-cluster.ts'
import { isApogee } from './scene.ts'

const NAMES = ['admin', 'inner', 'replication', 'manager', 'old', 'new', 'wrong'] as const
const SECRETS = Object.fromEntries(
  NAMES.map((name) => [name, `${name}${randomBytes(12).toString('hex')}`]),
) as Record<(typeof NAMES)[number], string>

const ADMIN: Keys = { accessKey: 'admin', secretKey: SECRETS.admin }
/** Has every right, but is no Super user. */
const MANAGER: Keys = { accessKey: 'manager', secretKey: SECRETS.manager }
const SHOP: Keys = { accessKey: 'shop', secretKey: SECRETS.new }
const MISTAKES: readonly Keys[] = [
  { accessKey: 'shop', secretKey: SECRETS.wrong },
  { accessKey: SECRETS.new, secretKey: 'shop' },
]

const { AUTH_CREATE_ACL, AUTH_CREATE_USER, AUTH_UPDATE_USER } = RequestCode

const dir = temporaryFolder('secrets')
const cluster = new RecordedCluster(dir, SECRETS)
/** Everything that was answered to somebody who is no Super user, or was printed, with its origin. */
const outputs: [origin: string, content: Buffer | string][] = []

/** Returns a secret as text, in hex, and in base64 at each of its three alignments. */
function formsOf(secret: string): string[] {
  const hex = Buffer.from(secret).toString('hex')
  const base64 = [0, 1, 2].map((at) =>
    Buffer.from(secret.slice(at)).toString('base64').slice(0, -4),
  )
  return [secret, hex, hex.toUpperCase(), ...base64]
}

function secretsIn(content: Buffer | string): string[] {
  return NAMES.filter((name) => formsOf(SECRETS[name]).some((form) => content.includes(form)))
}

function leaksIn(found: typeof outputs): string[] {
  return found.flatMap(([origin, content]) => secretsIn(content).map((it) => `${origin}: ${it}`))
}

/** Sends a request, and returns the code of the answer. */
async function ask(
  server: string,
  keys: Keys,
  code: number,
  fields: Fields,
  body: object | string = '',
): Promise<number> {
  const client = await RawClient.connect(cluster.server(server).address)
  client.keys = keys
  const text = typeof body === 'string' ? body : JSON.stringify(body)
  const answer = await client.request(code, fields, Buffer.from(text))
  client.close()
  if (keys !== ADMIN) outputs.push([`${server}, request ${code}`, answer.bytes])
  return answer.code
}

function send(server: string, keys: Keys): Promise<number> {
  const fields = { a: 'p', b: 'orders', c: 'TBW102', d: 1, e: 0, f: 0, g: Date.now(), h: 0 }
  return ask(server, keys, RequestCode.SEND_MESSAGE_V2, fields, 'hello')
}

function getPage(httpPort: number, path: string, keys: Keys): Promise<Response> {
  const authorization = `Basic ${btoa(`${keys.accessKey}:${keys.secretKey}`)}`
  return fetch(`http://127.0.0.1:${httpPort}${path}`, { headers: { authorization } })
}

async function administer(): Promise<void> {
  const change = (server: string, code: number, body: object): Promise<number> =>
    until(
      `request ${code}`,
      WAIT_LIMIT_MS,
      async () => (await ask(server, ADMIN, code, {}, body)) === 0,
      POLLING,
    )
  const aclOf = (user: string, resource: string): object => {
    const entries = [{ resource, actions: ['All'], decision: 'Allow' }]
    return { subject: `User:${user}`, policies: [{ entries }] }
  }
  await until('the leader', WAIT_LIMIT_MS, async () => (await send('n0', ADMIN)) === 0, POLLING)
  await change('n1', AUTH_CREATE_USER, { username: 'manager', password: SECRETS.manager })
  await change('n1', AUTH_CREATE_ACL, aclOf('manager', '*'))
  await change('slave', AUTH_CREATE_USER, { username: 'shop', password: SECRETS.old })
  await change('slave', AUTH_CREATE_ACL, aclOf('shop', 'Topic:orders'))
  await change('n2', AUTH_UPDATE_USER, {
    username: 'shop',
    password: SECRETS.new,
    rotation: 'begin',
  })
  for (const server of ['n0', 'n1', 'n2', 'master']) {
    for (const keys of [SHOP, { ...SHOP, secretKey: SECRETS.old }]) {
      const isAccepted = async (): Promise<boolean> => (await send(server, keys)) === 0
      await until(`a send to ${server}`, WAIT_LIMIT_MS, isAccepted, POLLING)
    }
    for (const keys of MISTAKES) equal(await send(server, keys), 16)
  }
  // A change does not wait for proxies, which fetch the users and rules once a second.
  const isAllowed = async (): Promise<boolean> => {
    const response = await getPage(cluster.server('proxy').httpPort, '/metrics', MANAGER)
    outputs.push(['proxy, /metrics', await response.text()])
    return response.ok
  }
  await until('the rights of the manager at the proxy', WAIT_LIMIT_MS, isAllowed, POLLING)
}

/** Sends changes that contain a password and must fail, because error texts like to quote their input. */
async function makeMistakes(): Promise<void> {
  const password = SECRETS.wrong
  const bodies = [
    `{"username":"other","password":"${password}`,
    `{"username":"other","password":${password}}`,
    { username: 'shop', password },
    { username: 'admin', password },
    { username: 'other', password, userType: 'Boss' },
  ]
  const config = `initAuthenticationUser={"username":"x","password":"${password}"}`
  for (const keys of [MANAGER, SHOP]) {
    for (const body of bodies) ok((await ask('master', keys, AUTH_CREATE_USER, {}, body)) !== 0)
    ok((await ask('n0', keys, RequestCode.UPDATE_BROKER_CONFIG, {}, config)) !== 0)
    ok((await ask('namesrv', keys, RequestCode.UPDATE_NAMESRV_CONFIG, {}, config)) !== 0)
  }
  const harmless = 'fileReservedTime=100'
  equal(await ask('n0', MANAGER, RequestCode.UPDATE_BROKER_CONFIG, {}, harmless), 0)
}

async function readEverything(): Promise<void> {
  const reads = Object.entries(RequestCode).filter(([name]) => /GET_|QUERY_|LIST_|VIEW_/.test(name))
  const own = [
    ApogeeRequestCode.SYNC_USERS,
    ApogeeRequestCode.EXPLAIN_ACCESS,
    ApogeeRequestCode.GET_ACCESS_STATUS,
    ApogeeRequestCode.GET_AUDIT_LOG,
  ]
  const names = { topic: 'orders', consumerGroup: 'g', group: 'g', queueId: 0, offset: 0 }
  const users = { username: 'shop', user: 'shop', subject: 'User:shop' }
  const fields = { ...names, ...users, resource: 'Topic:orders', actions: 'Pub' }
  for (const server of ['namesrv', 'n0', 'master', 'slave']) {
    const codes = [...reads.map(([, code]) => code), ...own]
    const answers = await Promise.all(codes.map((code) => ask(server, MANAGER, code, fields)))
    ok(answers.filter((code) => code === 0).length >= 8, server)
  }
  for (const { httpPort, name, running } of cluster.servers) {
    outputs.push([`${name}, arguments`, readFileSync(`/proc/${running.pid}/cmdline`)])
    for (const keys of [MANAGER, ...MISTAKES]) {
      for (const path of ['/', '/metrics', '/readyz']) {
        const response = await getPage(httpPort, path, keys)
        outputs.push([`${name}, ${path}`, await response.text()])
        if (path === '/metrics') equal(response.status, keys === MANAGER ? 200 : 401, name)
      }
    }
  }
}

async function runCommands(): Promise<void> {
  const { configFile } = cluster.server('n0')
  const exports = ['metadata', 'configs', 'metrics'].map(
    (it) => `export ${it} -c DefaultCluster -f ${dir}/exports`,
  )
  const commands = [
    ...['user list', 'user show admin', 'acl list', 'access status', 'access audit'].map(
      (it) => `${it} -o json`,
    ),
    'broker get-config',
    'admin getNamesrvConfig',
    'admin listUser -c DefaultCluster',
    ...exports,
    'doctor',
  ]
  const environment = {
    NAMESRV_ADDR: cluster.server('namesrv').address,
    APOGEE_ACCESS_KEY: MANAGER.accessKey,
    APOGEE_SECRET_KEY: MANAGER.secretKey,
  }
  for (const command of commands) {
    const { code, err, out } = await runCli(command.split(' '), { environment })
    ok(code === 0 || command === 'doctor', `${command}: ${err}`)
    outputs.push([command, out + err])
  }
  for (const flag of ['-p', '--print-config=json']) {
    const { text } = await runToEnd(['broker', '-c', configFile, flag])
    ok(text.includes('initAuthenticationUser'), text)
    outputs.push([`broker ${flag}`, text])
  }
  outputs.push(['config check', (await runToEnd(['config', 'check', configFile])).text])
}

function allFiles(): string[] {
  return readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(dir, join(entry.parentPath, entry.name)))
}

describe('the passwords of a cluster', { skip: !isApogee, timeout: 180_000 }, () => {
  before(async () => {
    await cluster.start()
    await administer()
    await makeMistakes()
    await readEverything()
    await runCommands()
    await cluster.stop()
  })
  after(() => cluster.stop())

  test('are in no answer to a user who is no Super user, and in no output of a command', () => {
    ok(outputs.some(([, content]) => content.includes('"username":"shop"')))
    deepEqual(leaksIn(outputs), [])
  })

  test('do not travel between the servers', () => {
    ok(cluster.frames.some(({ requestCode }) => requestCode === ApogeeRequestCode.SYNC_USERS))
    deepEqual(
      leaksIn(cluster.frames.map((it) => [`request ${it.requestCode}`, it.frame.bytes])),
      [],
    )
  })

  test('are only in the files of users and in the given configuration, which only their owner can read', () => {
    const holders = allFiles().filter((file) => secretsIn(readFileSync(join(dir, file))).length > 0)
    const isExpected =
      /(?:^namesrv\/kvConfig\.users\.json|\/store\/config\/users\.json|^n\d\/server\.conf)(?:\.bak)?$/
    deepEqual(
      holders.filter((file) => !isExpected.test(file)),
      [],
    )
    deepEqual(
      holders.filter((file) => (statSync(join(dir, file)).mode & 0o777) !== 0o600),
      [],
    )
    equal(holders.filter((file) => file.endsWith('users.json')).length, 6)
  })

  test('have left none of their signatures in a file', () => {
    const signatures = new Set(
      cluster.frames.flatMap(({ frame }) => frame.fields['Signature'] ?? []),
    )
    ok(signatures.size > 10)
    const hasSignature = (file: string): boolean => {
      const text = readFileSync(join(dir, file), 'latin1')
      return (text.match(/[A-Za-z0-9+/]{27}=/g) ?? []).some((word) => signatures.has(word))
    }
    deepEqual(allFiles().filter(hasSignature), [])
  })
})
