import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { brokerConfigTable } from '@apogee/broker'
import { namesrvConfigTable } from '@apogee/namesrv'
import { proxyConfigTable } from '@apogee/proxy/config'
import { keysOfTools } from '../../cli/context/tools-file.ts'
import type { CliIo } from '../../cli/io.ts'
import { roleOfFile } from '../../config/file-role.ts'
import { testFolder } from '../../testing/apogee-process.ts'
import { DEFAULT_EFFECTS } from './differing-defaults.ts'
import { startProblems } from './start-problems.ts'

/** Differing defaults and Apogee's own settings that need no note, by reason. */
const WITHOUT_NOTE = {
  'follows bindAddress': 'brokerIP1',
  'has its own error or warning':
    'tlsCertPath tlsKeyPath aclFile aclWhiteListsSkipAuthentication startWithout startWithoutActingMaster rmqAddressServerDomain',
  'behaves as Apache does': `advertisedPort externalAddress externalListenPort enableGrpcNamespace accessControlDryRun
    startWithoutAccessControl haSharedSecret haSharedSecretPrevious haPeerProtocol haDivergedTailMax configStorePath
    dLegerClientAddress dLegerExternalClientAddress dLegerClientPort dLegerWitnesses dedupEntriesMax remotingAccessAddr
    remotingUnorderedTopics rebalanceLockMaxLiveTime zone zoneMode`,
  'only adds a capability': `grpcServerPort autoCreateTopicOnAllMasters recallMessageEnable maxDelayTimeMills slaveReadEnable
    haTransferFromLastFile httpPort httpHost consoleMode consoleHosts standbyOf`,
  'changes only timing or batching': `waitTimeMillsInSendQueue maxTransferCountOnMessageInMemory maxTransferBytesOnMessageInDisk minLiteTTl
    maxTransferCountOnMessageInDisk popCkStayBufferTime filterCacheMax scheduleInFlightMax transactionChecksPerRoundMax
    drainLingerMillis haHousekeepingInterval haTakeBackTimeout haMetadataIntervalMs dLegerStopForwardMillis grpcClientExpiredMillis
    requestWaitMaxMs`,
  'limits load, which a file does not show': `topicsMax queuesMax groupsMax parkedPullsMax parkedPullsPerConnectionMax
    filterExpressionSizeMax timerMessagesMax transactionsPendingMax offsetsMax registrationsPerConnectionMax connectionsMax
    connectionsPerAddressMax connectionMemoryMax kvConfigBytesMax brokersMax grpcMaxConcurrentCallsPerConnection`,
}

async function check(
  t: TestContext,
  name: string,
  text: string,
  environment = {},
): Promise<string[]> {
  const path = join(testFolder(t), name)
  writeFileSync(path, text)
  const problems = await startProblems(roleOfFile(path), path, environment)
  return problems.map(({ key, severity }) => `${severity} ${key}`)
}

test('every differing default is in either DEFAULT_EFFECTS or WITHOUT_NOTE', () => {
  const rows = [brokerConfigTable, namesrvConfigTable, proxyConfigTable].flatMap(({ keys }) => keys)
  const differing = new Set(
    rows.filter((row) => row.own ?? row.apache !== undefined).map(({ key }) => key),
  )
  const decided = [
    ...Object.keys(DEFAULT_EFFECTS),
    ...Object.values(WITHOUT_NOTE).join(' ').split(/\s+/),
  ]
  deepEqual(decided.sort(), [...differing].sort())
})

for (const [key, name, affected, unaffected] of [
  ['haAllowedPeers', 'broker.conf', 'brokerIP1=10.0.0.1', 'haAllowedPeers=10.0.0.2'],
  ['haAllowedPeers', 'broker.conf', 'brokerRole=SLAVE', 'enableDLegerCommitLog=true'],
  ['bindAddress', 'broker.conf', 'brokerIP1=127.0.0.1', 'brokerIP1=10.0.0.1'],
  ['brokerName', 'broker.conf', '', 'brokerName=broker-a'],
  ['inSyncReplicas', 'broker.conf', 'brokerRole=SYNC_MASTER', ''],
  ['cleanFileForciblyEnable', 'broker.conf', '', 'cleanFileForciblyEnable=false'],
  ['enableRetryTopicV2', 'broker.conf', '', 'enableRetryTopicV2=false'],
  ['bindAddress', 'namesrv.conf', '', 'bindAddress=127.0.0.1'],
  ['kvConfigPath', 'namesrv.conf', '', 'kvConfigPath=/kv.json'],
  ['bindAddress', 'proxy.json', '{}', '{"bindAddress":"0.0.0.0"}'],
  ['brokerConfigPath', 'proxy.json', '{"proxyMode":"local"}', '{}'],
  ['grpcMaxInboundMessageSize', 'proxy.json', '{"maxMessageSize":33554432}', '{}'],
  ['remotingListenPort', 'proxy.json', '{}', '{"remotingListenPort":8080}'],
  ['proxyProtocolAllowedPeers', 'proxy.json', '{}', '{"proxyProtocolAllowedPeers":"10.0.0.1"}'],
] as const) {
  test(`${name}: ${key} is named for '${affected}', but not for '${unaffected}'`, async (t) => {
    ok((await check(t, name, affected)).includes(`info ${key}`))
    ok(!(await check(t, name, unaffected)).includes(`info ${key}`))
  })
}

test('a default that the image or a variable replaces is not named', async (t) => {
  for (const environment of [{ APOGEE_CONTAINER: 'true' }, { ROCKETMQ_BIND_ADDRESS: '0.0.0.0' }])
    ok(!(await check(t, 'proxy.json', '{}', environment)).includes('info bindAddress'))
})

test('an unknown proxy setting of any JSON type is a warning, unless it asks for protection', async (t) => {
  for (const value of ['null', '[]', '["a"]', '{"a":{"useTLS":false}}'])
    equal((await check(t, 'proxy.json', `{"extras":${value}}`))[0], 'warning extras')
  equal((await check(t, 'proxy.json', '{"tls":{"on":true}}'))[0], 'error tls')
  for (const text of ['{"a":[{"authenticationEnabled":true}]}', '{"namesrvAddr":[]}'])
    await rejects(check(t, 'proxy.json', text), { code: 'CONFIG_UNREADABLE' })
})

test('an unknown TLS setting is a warning, unless it asks for protection', async (t) => {
  const withKey = (key: string) => check(t, 'tls.properties', `tls.enable=true\n${key}=1`)
  for (const key of ['owner', 'tls.handshake.timeout'])
    deepEqual(await withKey(key), [`warning ${key}`])
  for (const key of ['tls.server.crlFile', 'tls.clientAuth', 'tls.verifyHostname', 'tls.enabel'])
    deepEqual(await withKey(key), [`error ${key}`])
})

test('an unknown setting in tools.yml is a warning', async (t) => {
  const home = testFolder(t)
  const path = join(home, 'conf', 'tools.yml')
  mkdirSync(join(home, 'conf'))
  writeFileSync(path, 'accessKey: a\nsecretKey: b\nregion: c\n')
  const lines: string[] = []
  const io = {
    environment: { ROCKETMQ_HOME: home },
    err: { write: (line: string) => lines.push(line) },
  }
  deepEqual(await keysOfTools(io as unknown as CliIo), { accessKey: 'a', secretKey: 'b' })
  deepEqual(lines, [`apogee: ${path}: unknown setting region is ignored\n`])
})
