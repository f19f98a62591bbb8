import { deepEqual, equal } from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:http2'
import { join } from 'node:path'
import { test } from 'node:test'
import { ApogeeProcess, testFolder } from '../../testing/apogee-process.ts'
import { runCli } from '../../testing/run-cli.ts'
import type { DoctorJson } from './doctor.ts'

const FRAME_SIZE = 'com.rocketmq.remoting.frameMaxLength'
const DISK_RATIO = 'rocketmq.broker.diskSpaceCleanForciblyRatio'
const UNSUPPORTED = {
  enableMessageBodyEmptyCheck: false,
  maxLiteRenewNumPerChannel: 10,
  maxLiteTopicSize: 100,
  maxSyncLiteSubscriptionRate: 10,
  metricCollectorMode: 'on',
  sendLatencyEnable: true,
  useDelayLevel: true,
}

/** Returns the settings that a command reports, by target. All but the disk ratio must be problems. */
async function reported(...words: string[]): Promise<Record<string, string[]>> {
  const { code, out } = await runCli([...words, '-o', 'json', '--timeout', '30s'])
  equal(code, 1)
  const found: Record<string, string[]> = {}
  for (const { id, message, status, target } of (JSON.parse(out) as DoctorJson).checks) {
    if (id !== 'settings' || status !== (message.startsWith(DISK_RATIO) ? 'warning' : 'problem'))
      continue
    found[target] = [...(found[target] ?? []), message.split('=')[0]!]
  }
  return found
}

test('the settings of every kind of server take effect, or doctor and migrate check report them', async (t) => {
  const environment = { JAVA_OPT: `-D${FRAME_SIZE}=33554432 -D${DISK_RATIO}=0.3` }
  const serve = async (...words: string[]) =>
    (await ApogeeProcess.serve(t, [...words, '--port', '0'], { environment })).ports
  const set = (...settings: string[]): string[] => settings.flatMap((one) => ['--set', one])
  const folder = testFolder(t)
  const file = join(folder, 'rmq-proxy.json')
  writeFileSync(file, JSON.stringify({ ...UNSUPPORTED, grpcMaxConcurrentCallsPerConnection: 7 }))

  const { namesrv } = await serve(
    'namesrv',
    ...set('clusterTest=true', `kvConfigPath=${folder}/kv.json`),
  )
  const address = `127.0.0.1:${namesrv}`
  const proxy = ['proxy', '-n', address, '--pc', file]
  const standalone = await serve(...proxy)
  const [local, plain] = await Promise.all([
    serve(
      ...proxy,
      '--pm',
      'local',
      ...set('brokerName=a', 'listenPort=0', `storePathRootDir=${folder}/a`),
    ),
    serve(
      'broker',
      '-n',
      address,
      '--store',
      `${folder}/b`,
      ...set('brokerName=b', 'grpcServerPort=-1'),
    ),
  ])
  for (const { grpc } of [standalone, local]) {
    const session = connect(`http://127.0.0.1:${grpc}`)
    await once(session, 'remoteSettings')
    equal(session.remoteSettings.maxConcurrentStreams, 7)
    session.destroy()
  }

  const ofProxy = Object.keys(UNSUPPORTED)
  const expected = {
    [address]: ['clusterTest', FRAME_SIZE],
    [`proxy 127.0.0.1:${standalone.grpc}`]: [...ofProxy, FRAME_SIZE],
    [`a/0 127.0.0.1:${local.broker}`]: [...ofProxy, FRAME_SIZE, DISK_RATIO],
    [`b/0 127.0.0.1:${plain.broker}`]: [FRAME_SIZE, DISK_RATIO],
  }
  deepEqual(await reported('doctor', '-n', address), expected)
  deepEqual(await reported('migrate', 'check', '-n', address, '--proxy-config', file), {
    ...expected,
    [file]: ofProxy,
  })
})
