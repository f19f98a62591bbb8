import { deepEqual, doesNotMatch, equal, match, throws } from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { silentLogger } from '@apogee/base'
import type { BrokerConfigValues } from '@apogee/broker'
import type { Clock } from '@apogee/env'
import { Action, type ResourceType } from '@apogee/remoting'
import { accessControlOf } from '../testing/access-control.ts'
import { testFolder } from '../testing/apogee-process.ts'
import { AclFiles } from './acl-files.ts'
import { aclPlacesOf } from './read-acl-files.ts'

const MAIN = 'conf/plain_acl.yml'
const FILE = `globalWhiteRemoteAddresses:
  - 10.10.103.*
accounts:
  - accessKey: shop-app
    secretKey: 12345678901234567890123
    whiteRemoteAddress:
    defaultTopicPerm: PUB
    defaultGroupPerm: DENY
    topicPerms:
      - orders=SUB
      - both=PUB|SUB
      - typo=pub
      - RMQ_SYS_TRACE_TOPIC=DENY
      - "%RETRY%mailer=SUB"
      - audit*=SUB
    groupPerms: [billing=SUB]
  - { accessKey: 00112233, secretKey: 1.50e10, admin: true }
  - accessKey: limited-admin
    secretKey: swordfish
    admin: yes
    topicPerms: [orders=PUB]
`

function account(name: string, password = 'swordfish'): string {
  return `accounts:\n- accessKey: ${name}\n  secretKey: ${password}\n`
}

function open(
  t: TestContext,
  texts: Record<string, string | Buffer>,
  given: Partial<BrokerConfigValues> = {},
) {
  const home = testFolder(t)
  const write = (name: string, text: string | Buffer): void => {
    mkdirSync(dirname(join(home, name)), { recursive: true })
    writeFileSync(join(home, name), text)
  }
  for (const [name, text] of Object.entries(texts)) write(name, text)
  const { control, values } = accessControlOf({ aclEnable: true, ...given })
  const files = new AclFiles(
    values,
    aclPlacesOf(values, undefined, { ROCKETMQ_HOME: home }),
    silentLogger,
  )
  files.serve('broker', control)
  const may = (user: string, actions: number, resource: string): boolean => {
    const [type, name] = resource.split(':') as [ResourceType, string]
    return control.denial(control.account(user)!, type, name, actions, new Uint8Array(4)) === null
  }
  const notes = (): string[] => control.fileNotes.map((note) => note.slice(home.length + 1))
  return { control, files, may, notes, write }
}

test('accounts keep the verdicts of ACL 1.0', (t) => {
  const { may } = open(t, { [MAIN]: FILE })
  const { Create, Get, Pub, Sub, Update } = Action
  const verdicts: [user: string, actions: number, resource: string, may: boolean][] = [
    ['shop-app', Pub, 'Topic:other', true],
    ['shop-app', Sub, 'Topic:other', false],
    ['shop-app', Sub, 'Topic:orders', true],
    ['shop-app', Pub, 'Topic:orders', false],
    ['shop-app', Pub | Sub, 'Topic:orders', true],
    ['shop-app', Pub, 'Topic:both', true],
    ['shop-app', Pub, 'Topic:typo', false],
    ['shop-app', Sub, 'Topic:audit-eu', false],
    ['shop-app', Pub, 'Topic:RMQ_SYS_TRACE_TOPIC', true],
    ['shop-app', Sub, 'Topic:RMQ_SYS_TRACE_TOPIC', false],
    ['shop-app', Sub, 'Group:billing', true],
    ['shop-app', Pub, 'Topic:%RETRY%billing', true],
    ['shop-app', Sub, 'Group:mailer', true],
    ['shop-app', Sub, 'Group:other', false],
    ['shop-app', Create, 'Topic:other', false],
    ['00112233', Sub, 'Topic:other', true],
    ['limited-admin', Create, 'Topic:orders', true],
    ['limited-admin', Update, 'Cluster:DefaultCluster', true],
    ['limited-admin', Pub, 'Topic:orders', true],
    ['limited-admin', Sub | Get, 'Topic:orders', false],
    ['limited-admin', Sub | Get, 'Topic:other', false],
  ]
  for (const [user, actions, resource, expected] of verdicts)
    equal(may(user, actions, resource), expected, `${user} ${actions} ${resource}`)
})

test('numbers keep their digits, also in a file with a byte order mark, CRLF or comments in GBK', (t) => {
  const gbk = Buffer.concat([Buffer.from([0x23, 0x20, 0xd5, 0xcb, 0x0a]), Buffer.from(FILE)])
  for (const text of [FILE, `\ufeff${FILE.replaceAll('\n', '\r\n')}`, gbk]) {
    const { fileUsers } = open(t, { [MAIN]: text }).control
    deepEqual(fileUsers.get('shop-app')?.passwords, ['12345678901234567890123'])
    deepEqual(fileUsers.get('00112233')?.passwords, ['1.50e10'])
  }
})

test('each line that does not mean what it did, or seems to, has a note', (t) => {
  const { control, notes } = open(t, { [MAIN]: FILE, 'conf/acl/a/b.yaml': account('00112233') })
  deepEqual(
    notes().map((note) => note.split(' ').slice(0, 4).join(' ')),
    [
      'conf/acl/a/b.yaml:1: a non-admin account',
      `${MAIN}:2: the whitelist has`,
      `${MAIN}:12: the permission is`,
      `${MAIN}:15: the entry has`,
      `${MAIN}:17: an earlier account`,
      `${MAIN}:3: a non-admin account`,
    ],
  )
  deepEqual(control.fileUsers.get('00112233')?.passwords, ['swordfish'])
  equal(control.whiteLists, null)
})

test('a broken file stops a start, and its error quotes nothing', (t) => {
  const texts = [
    account('shop-app', '"swordfish'),
    account('shop-app', '*swordfish'),
    account('shop-app', 'sword'),
    account('shop-app', '[swordfish]'),
    'accounts: swordfish',
    '- swordfish',
  ]
  for (const text of texts) {
    const isRight = ({ code, message }: { code: string; message: string }): boolean =>
      code === 'CONFIG_ACL_FILE_INVALID' && message.includes(MAIN) && !message.includes('sword')
    throws(() => open(t, { [MAIN]: text }), isRight, text)
  }
})

test('a change counts once it has settled, and a broken one changes nothing', (t) => {
  const { control, files, notes, write } = open(t, { [MAIN]: account('first-user') })
  let poll = (): void => {}
  const after = (_: number, task: () => void): object => {
    poll = task
    return { cancel: () => {} }
  }
  files.watch({ after } as unknown as Clock)
  const usersAfterPoll = (): string[] => {
    poll()
    return [...control.fileUsers.keys()]
  }
  write(MAIN, account('second-user'))
  deepEqual([usersAfterPoll(), usersAfterPoll()], [['first-user'], ['second-user']])
  write('conf/acl/new.yml', account('third-user', '"swordfish'))
  deepEqual([usersAfterPoll(), usersAfterPoll()], [['second-user'], ['second-user']])
  match(notes()[0]!, /^conf\/acl\/new\.yml:\d: this is not valid YAML: a quote, .* is missing/)
  write('conf/acl/new.yml', account('third-user'))
  poll()
  deepEqual(usersAfterPoll(), ['third-user', 'second-user'])
  doesNotMatch(notes().join(), /YAML/)
})

test('a migration copies only the accounts that the cluster has never had', (t) => {
  const given = { aclEnable: false, migrateAuthFromV1Enabled: true }
  const { control, files, may } = open(t, { [MAIN]: FILE }, given)
  control.table.create('00112233', { passwords: ['changed'], isSuper: false, isEnabled: true })
  control.table.delete('limited-admin')
  files.migrate(control)
  deepEqual(
    control.table.list().map(({ name, passwords }) => [name, passwords[0]]),
    [
      ['00112233', 'changed'],
      ['shop-app', '12345678901234567890123'],
    ],
  )
  equal(control.fileUsers.size, 0)
  deepEqual(
    [may('shop-app', Action.Sub, 'Topic:orders'), may('shop-app', Action.Pub, 'Topic:orders')],
    [true, false],
  )
})

test('the files are found by a key, a Java property, ROCKETMQ_HOME or the place of broker.conf', () => {
  const fileOf = (given: Partial<BrokerConfigValues>, environment: NodeJS.ProcessEnv): string =>
    aclPlacesOf(accessControlOf(given).values, '/opt/mq/conf/2m/a.conf', environment).file
  const JAVA_OPT_EXT = '-Xmx1g -Drocketmq.home.dir=/java -Drocketmq.acl.plain.file=/conf/own.yml'
  equal(fileOf({}, {}), '/opt/mq/conf/plain_acl.yml')
  equal(fileOf({}, { ROCKETMQ_HOME: '/mq' }), '/mq/conf/plain_acl.yml')
  equal(fileOf({}, { ROCKETMQ_HOME: '/mq', JAVA_OPT_EXT }), '/java/conf/own.yml')
  equal(fileOf({ rocketmqHome: '/key', aclFile: 'a.yml' }, { JAVA_OPT_EXT }), '/key/a.yml')
})

test('a reload has the server check what its clients hold', (t) => {
  const { control, files, write } = open(t, { [MAIN]: account('leaving') })
  const check = t.mock.method(control.revocations, 'check')
  write(MAIN, account('staying'))
  files.reload()
  equal(check.mock.callCount(), 1)
})
