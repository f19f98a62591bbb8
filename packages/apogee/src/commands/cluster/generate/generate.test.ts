import { deepEqual, doesNotMatch, equal, match, notEqual, ok } from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join, relative } from 'node:path'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { brokerSettings } from '../../../config/broker-settings.ts'
import { shippedFile } from '../../../own-package.ts'
import { testFolder } from '../../../testing/apogee-process.ts'
import { issue } from '../../../testing/certificates.ts'
import { type CliResult, runCli } from '../../../testing/run-cli.ts'
import { CLUSTER_MODES } from '../cluster-plan.ts'
import { confValues } from '../node-folders.ts'

const RAFT = '--mode raft --hosts mq1,mq2,mq3'
const CONF = 'mq1/etc/apogee/broker-a.conf'

class Output {
  readonly dir: string

  constructor(t: TestContext) {
    this.dir = join(testFolder(t), 'out')
  }

  attempt(flags: string, ...more: string[]): Promise<CliResult> {
    return runCli([
      'cluster',
      'generate',
      '--out',
      this.dir,
      ...flags.split(' ').filter(Boolean),
      ...more,
    ])
  }

  async generate(flags: string, ...more: string[]): Promise<CliResult> {
    const result = await this.attempt(flags, ...more)
    equal(result.code, 0, result.err)
    return result
  }

  text(file: string): string {
    return readFileSync(join(this.dir, file), 'utf8')
  }

  files(): Map<string, string> {
    const files = readdirSync(this.dir, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => relative(this.dir, join(entry.parentPath, entry.name)))
    return new Map(files.map((file) => [file, this.text(file)]))
  }
}

for (const mode of CLUSTER_MODES) {
  test(`${mode} needs only three flags, and its brokers accept their files`, async (t) => {
    const output = new Output(t)
    await output.generate(`--mode ${mode} --hosts mq-1.example.com,10.0.0.2,[2001:DB8:0::3]`)
    const confs = [...output.files().keys()].filter((file) =>
      /apogee\/broker-\w+\.conf$/.test(file),
    )
    equal(confs.length, { single: 1, 'multi-master': 3, raft: 3 }[mode as string] ?? 6)
    for (const conf of confs) {
      const { problems } = brokerSettings({
        path: join(output.dir, conf),
        flags: [],
        environment: {},
      })
      deepEqual(
        problems.filter(({ severity }) => severity !== 'info'),
        [],
        conf,
      )
    }
    match(output.text('README.md'), /`10.0.0.2:9876;\[2001:db8::3\]:9876;mq-1.example.com:9876`/)
    const unit = output.text('2001_db8__3/etc/systemd/system/apogee-namesrv.service')
    equal(unit, shippedFile('systemd/apogee-namesrv.service'))
    execFileSync('sh', ['-n', join(output.dir, '2001_db8__3/install.sh')])
  })
}

const REFUSED: readonly (readonly [flags: string, error: RegExp])[] = [
  ['--mode raft', /requires --mode and --hosts/],
  ['--mode raft --hosts a,b', /at least 3 hosts, but --hosts lists 2/],
  ['--mode raft --witness --hosts a,b', /at least 3 hosts/],
  ['--mode sync-replica --hosts a', /at least 2 hosts/],
  ['--mode multi-master --hosts a', /at least 2 hosts/],
  ['--mode raft --hosts a,b,A.', /a is listed twice/],
  ['--mode raft --hosts a,2001:db8::1,2001:db8:0:0::1', /listed twice/],
  ...['127.0.0.2', 'localhost', '0::1'].map(
    (host) => [`--mode raft --hosts a,b,${host}`, /loopback/] as const,
  ),
  ...['0.0.0.0', '::', '224.0.0.1', '::ffff:127.0.0.1'].map(
    (host) => [`--mode single --hosts ${host}`, /cannot connect/] as const,
  ),
  ...[
    '',
    'a:9876',
    'me@a',
    '../a',
    '$(id)',
    "a'b",
    'a\nb',
    'a%i',
    '-a',
    '127.1',
    '10.0.0.256',
    'fe80::1%eth0',
  ].map((host) => [`--mode raft --hosts x,y,${host}`, /is not a host name/] as const),
  ['--mode single --hosts secrets', /name in the output directory/],
  ['--mode single --hosts a --witness', /requires --mode raft/],
  ['--mode single --hosts a --virtual-addresses 10.0.0.9', /requires --mode raft/],
  [`${RAFT} --virtual-addresses vip`, /must be an IP address/],
  [`${RAFT} --virtual-addresses 10.0.0.9 --masters 2`, /one address for each Raft group/],
  [`${RAFT} --standby-hosts mq3`, /listed twice/],
  [`${RAFT} --backup-dir /a/%h`, /must be an absolute path/],
  [`${RAFT} --backup-dir /a/../etc`, /must be an absolute path/],
  [`${RAFT} --backup-dir /var/lib/apogee`, /one of the servers/],
  [`${RAFT} --backup-dir /a --backup-host mq4`, /one of --hosts/],
  [`${RAFT} --proxy-port 10913`, /another server on mq1/],
  [`${RAFT} --proxy-address lb`, /requires --proxy-port/],
  [`${RAFT} --tls-cert a.pem`, /must be used together/],
  [`${RAFT} --proxy-port 10909`, /another server on mq1/],
  [`${RAFT} --set authenticationEnabled=true`, /use --secure/],
  [`${RAFT} --set listenPort=1`, /the layout determines/],
  [`${RAFT} --set fileReservedTime=long`, /--set fileReservedTime/],
  [`${RAFT} --set fileReservedTim=1`, /--set fileReservedTim/],
  [`${RAFT} --set zone=a\rlistenPort=1`, /one line/],
]

test('invalid options get an error and no output', async (t) => {
  const output = new Output(t)
  for (const [flags, error] of REFUSED) {
    const { code, err } = await output.attempt(flags)
    match(err, error, flags)
    match(err, /CLUSTER_OPTION_INVALID/, flags)
    equal(code, 2, flags)
    ok(!existsSync(output.dir), flags)
  }
})

test('adding a host and a group keeps the names, ports and secrets, and the changes are listed', async (t) => {
  const output = new Output(t)
  await output.generate(`${RAFT} --secure --set fileReservedTime=24`)
  const before = output.files()
  equal((await output.generate('')).err, 'Nothing has changed.\n')
  const more = '--hosts mq4,mq1,mq2,mq3 --masters 2'
  const preview = await output.generate(`${more} --dry-run`)
  deepEqual(output.files(), before)
  const { err, out } = await output.generate(more)
  equal(out, preview.out)
  match(out, /^changed +mq1\/etc\/apogee\/broker-a.conf +preferredLeaderId$/m)
  match(out, /^added +mq4\/etc\/apogee\/broker-b.conf/m)
  match(err, /apogee topic create/)
  equal(output.text(CONF).replace('preferredLeaderId = n0\n', ''), before.get(CONF))
  match(
    output.text('mq4/etc/apogee/broker-b.conf'),
    /dLegerSelfId = n0[\s\S]*fileReservedTime = 24/,
  )
  equal(output.text('mq4/etc/apogee/secrets/cluster.secret'), before.get('secrets/cluster.secret'))
})

test('the value of a setting reaches the broker unchanged', async (t) => {
  const output = new Output(t)
  const zone = String.raw`a #b \n 'c' $(d)`
  await output.generate(RAFT, '--set', `zone=${zone}`)
  const { config, problems } = brokerSettings({
    path: join(output.dir, CONF),
    flags: [],
    environment: {},
  })
  equal(config.values.zone, zone)
  deepEqual(
    problems.filter(({ severity }) => severity === 'error'),
    [],
  )
})

test('the generated README lists every port that clients use, including the VIP channel', async (t) => {
  const output = new Output(t)
  await output.generate(RAFT)
  match(output.text('README.md'), /^\| mq1 \| 9876, 10909, 10911, /m)
})

test('a later run cannot remove or move servers', async (t) => {
  const output = new Output(t)
  await output.generate(`${RAFT} --masters 2 --virtual-addresses 10.0.0.8,10.0.0.9`)
  const before = output.files()
  const changes = [
    '--mode sync-replica',
    '--hosts mq1,mq2,mq4',
    '--masters 1',
    '--witness',
    '--slaves 1',
  ]
  for (const flags of [...changes, '--virtual-addresses 10.0.0.9,10.0.0.8']) {
    match((await output.attempt(flags)).err, /CLUSTER_OPTION_INVALID/, flags)
  }
  deepEqual(output.files(), before)
})

test('an edited file is kept, and is replaced only with --force, which saves it', async (t) => {
  const output = new Output(t)
  await output.generate(RAFT)
  appendFileSync(join(output.dir, CONF), 'zone = east\n')
  match((await output.generate('')).out, /^kept +mq1\S+ +zone$/m)
  const edited = output.files()
  const { code, err } = await output.attempt('--masters 2')
  equal(code, 1)
  match(err, /edits would be lost in \S+broker-a.conf.*CLUSTER_FILE_EDITED/)
  deepEqual(output.files(), edited)
  await output.generate('--masters 2 --force')
  doesNotMatch(output.text(CONF), /zone/)
  equal(
    [...output.files()].find(([file]) => file.startsWith(`${CONF}.edited-`))?.[1],
    edited.get(CONF),
  )
})

test('files that the generator did not write and a damaged state file are not overwritten', async (t) => {
  const output = new Output(t)
  mkdirSync(output.dir)
  writeFileSync(join(output.dir, 'README.md'), 'mine')
  match((await output.attempt(RAFT)).err, /CLUSTER_FILE_EDITED/)
  deepEqual([...output.files()], [['README.md', 'mine']])
  await output.generate(`${RAFT} --force`)
  writeFileSync(
    join(output.dir, 'cluster.json'),
    output.text('cluster.json').replace('"mq2"', '"$(id)"'),
  )
  match((await output.attempt('')).err, /was edited or damaged.*CLUSTER_FOLDER/)
})

test('only the owner can read secrets, which are never printed or silently renewed', async (t) => {
  const output = new Output(t)
  await output.generate(`${RAFT} --secure`)
  const { err, out } = await output.generate('--set haSharedSecret=swordfish-swordfish')
  const secrets = ['admin.password', 'cluster.secret'].map((name) =>
    output.text(`secrets/${name}`).trim(),
  )
  notEqual(secrets[0], secrets[1])
  const anySecret = new RegExp([...secrets, 'swordfish'].join('|'))
  doesNotMatch(err + out, anySecret)
  for (const [file, text] of output.files()) {
    if (anySecret.test(text)) equal(statSync(join(output.dir, file)).mode & 0o777, 0o600, file)
  }
  rmSync(join(output.dir, 'secrets'), { recursive: true })
  match((await output.attempt('')).err, /admin.password is missing or empty/)
})

test('each machine gets its own certificate, which must list its host', async (t) => {
  const output = new Output(t)
  const { cert, key } = issue('mq')
  const folder = testFolder(t)
  writeFileSync(join(folder, 'localhost.pem'), cert)
  writeFileSync(join(folder, 'mq1.pem'), cert)
  writeFileSync(join(folder, 'key'), key)
  const tls = [
    '--tls-cert',
    join(folder, '{host}.pem'),
    '--tls-key',
    join(folder, 'key'),
    '--tls-peer-ca',
    join(folder, 'mq1.pem'),
  ]
  match(
    (await output.attempt('--mode single --hosts mq1', ...tls)).err,
    /mq1.pem does not list mq1/,
  )
  writeFileSync(join(folder, 'other.pem'), issue('other').cert)
  const otherCa = tls.with(-1, join(folder, 'other.pem'))
  match((await output.attempt('--mode single --hosts localhost', ...otherCa)).err, /lacks the CA/)
  ok(!existsSync(output.dir))
  await output.generate('--mode single --hosts localhost', ...tls)
  equal(output.text('localhost/etc/apogee/tls/server.key'), key)
  match(
    output.text('localhost/etc/systemd/system/apogee-namesrv.service.d/generated.conf'),
    /--tls-mode enforcing/,
  )
})

test('the data members of a group share a virtual address and a router ID, and the witness has neither', async (t) => {
  const output = new Output(t)
  await output.generate(`${RAFT} --witness --masters 2 --virtual-addresses 10.0.0.7,10.0.1.7`)
  for (const host of ['mq1', 'mq2']) {
    match(
      output.text(`${host}/etc/keepalived/apogee-broker-a.conf`),
      /10915 10914"[\s\S]*router_id 7\n/,
    )
    match(
      output.text(`${host}/etc/keepalived/apogee-broker-b.conf`),
      /10925 10924"[\s\S]*router_id 8\n/,
    )
    match(output.text(`${host}/etc/apogee/broker-b.conf`), /dLegerClientAddress = 10.0.1.7:10925/)
  }
  ok(!existsSync(join(output.dir, 'mq3/etc/keepalived')))
  match(output.text('README.md'), /\| mq3 \| 9876 \| 10912, 10922 \|/)
})

/** The options that correspond to the samples of each directory. */
const SAMPLES: Readonly<Record<string, readonly [hosts: number, flags: string]>> = {
  'multi-master': [2, '--mode multi-master'],
  'async-replica': [2, '--mode async-replica --masters 1'],
  'sync-replica': [2, '--mode sync-replica --masters 1'],
  raft: [3, '--mode raft'],
  'raft-witness': [3, '--mode raft --witness'],
}

/** Returns the values that a broker would run with, apart from ports and other settings that the samples leave open. */
function effectiveValues(path: string): object {
  const { values } = brokerSettings({ path, flags: [], environment: {} }).config
  const dLegerPeers = values.dLegerPeers.replaceAll(/:\d+/g, '')
  return {
    ...values,
    dLegerPeers,
    dLegerGroup: values.dLegerGroup || values.brokerName,
    grpcServerPort: 0,
    httpPort: 0,
  }
}

test('the released samples configure the same brokers as the generator', async (t) => {
  const conf = fileURLToPath(new URL('../../../../conf', import.meta.url))
  const directories = readdirSync(conf).filter((name) => !name.includes('.'))
  deepEqual(directories.sort(), [...Object.keys(SAMPLES), 'generate', 'systemd'].sort())
  for (const [directory, [count, flags]] of Object.entries(SAMPLES)) {
    const output = new Output(t)
    await output.generate(
      flags,
      '--hosts',
      Array.from({ length: count }, (_, i) => `mq${i + 1}.example.com`).join(),
    )
    for (const name of readdirSync(join(conf, directory))) {
      const sample = join(conf, directory, name)
      const values = confValues(sample)
      const generated = join(
        output.dir,
        values.get('brokerIP1')!,
        `etc/apogee/${values.get('brokerName')}.conf`,
      )
      deepEqual(effectiveValues(generated), effectiveValues(sample), sample)
    }
  }
  const output = new Output(t)
  await output.generate('--mode single --hosts 127.0.0.1')
  const generated = join(output.dir, '127.0.0.1/etc/apogee')
  for (const [sample, name] of [
    ['broker-sync-flush.conf', 'broker-a.conf'],
    ['namesrv.conf', 'namesrv.conf'],
  ] as const) {
    const values = confValues(join(generated, name))
    for (const [key, value] of confValues(join(conf, sample))) {
      if (key !== 'deleteWhen' && key !== 'fileReservedTime') equal(values.get(key), value, key)
    }
  }
})
