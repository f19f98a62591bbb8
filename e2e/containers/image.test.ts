// The image by itself: its users, its process 1, its health check and its memory.
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, afterEach, before, test } from 'node:test'
import { assertBound } from '@apogee/base/testing'
import { rootFolder } from '../harness/builds.ts'
import { requestTimeout } from '../harness/client-program.ts'
import { Host, sendAndRead } from './host.ts'
import { baseImage } from './podman.ts'

const PORTS = '-p 9876:19876 -p 10911:10911 -p 8081:8081'
const MEGABYTE = 1e6

let host: Host

before(async () => {
  host = await Host.create()
  await host.remove('single')
})
afterEach(() => host.remove('single'))
after(() => host.end())

test('without arguments it is a whole broker for the host, which stops on SIGTERM and keeps its messages', async (t) => {
  const java = await host.javaClient({ namesrv: '127.0.0.1:9876' })
  t.after(() => java.kill())
  const startedMs = performance.now()
  await host.run(`docker run -d --name single ${PORTS} $IMAGE`)
  const engineMs = performance.now() - startedMs
  const { readyMs } = JSON.parse(await host.waitForLog('single', /boot success/))
  await java.run('send', { topic: 'first', prefix: 'first' })
  const firstMs = performance.now() - startedMs
  t.diagnostic(
    `first message of a Java client: ${firstMs.toFixed(0)} ms after \`run\`, which took ${engineMs.toFixed(0)} ms; Apogee was ready in ${readyMs} ms`,
  )
  await host.run('docker healthcheck run single')
  equal(await host.run('docker exec single id -u'), '3000\n')

  await host.run('docker stop --time 60 single')
  equal(await host.exitCode('single'), 0)
  const events = (await host.run('docker logs single')).trim().split('\n')
  equal(JSON.parse(events.at(-1)!).event, 'shutdown_finished')
  await host.run('docker start single')
  await host.until('docker healthcheck run single')
  deepEqual(await sendAndRead(java, { topic: 'first' }, 2), ['first-0', 'java-0'])
})

test('one published port with another number serves Java and gRPC clients', async (t) => {
  const page = readFileSync(join(rootFolder, 'docs/operating/containers.md'), 'utf8')
  const [command] = /docker run .*?store apogee$/ms.exec(page)!
  await host.run(
    command.replace('--name apogee', '--name single').replace(/-v apogee:.*/, '$IMAGE'),
  )
  await host.until('docker healthcheck run single')
  equal(await host.run('docker port single'), '8080/tcp -> 127.0.0.1:18080\n')
  match(await host.run("docker image inspect --format '{{.Config.ExposedPorts}}' $IMAGE"), /8080/)

  const java = await host.javaClient({ namesrv: 'localhost:18080', ...requestTimeout })
  t.after(() => java.kill())
  const [topic, name] = ['orders', 'billing']
  await java.run('send', { topic, prefix: 'java' })
  await host.sendByGrpc({ endpoints: '127.0.0.1:18080', topic })
  await java.run('start-consumer', { topic, name, group: name, from: 'FIRST' })
  await java.run('await-consumer', { name, expected: 2, timeoutMs: 80_000, settleMs: 0 })
  const { received } = await java.run('stop-consumer', { name })
  deepEqual(new Set(received.map(({ body }) => body)), new Set(['java-0', 'grpc-0']))
  // This host could also reach the container's own address, so check that the routes do not contain it.
  const { stdout } = await host.attempt(`ss -Htnp state established | grep 'pid=${java.pid},'`)
  match(stdout, /:18080 /)
  doesNotMatch(stdout, /:(?:8080|109\d\d) /)
})

test('the image is small, and has no configuration of the build', async (t) => {
  const size = async (image: string): Promise<number> =>
    Number(await host.run(`docker image inspect --format '{{.Size}}' ${image}`)) / MEGABYTE
  const [whole, base] = [await size(host.image), await size(await baseImage())]
  t.diagnostic(
    `size: ${(whole - base).toFixed(1)} MB of Apogee, ${whole.toFixed(0)} MB with the base`,
  )
  ok(whole - base < 20)
  doesNotMatch(await host.run('docker image inspect $IMAGE'), /npm_config|registry/i)
  const files = await host.run('docker run --rm --network none --user 0 $IMAGE ls -a / ~root /etc')
  doesNotMatch(files, /npmrc|source/)
})

test('any user runs it with a read-only root and no capability, and process 1 reaps orphans', async () => {
  await host.run(`docker run -d --name single --network none --user 1000650000:0 --passwd=false \
    --read-only --read-only-tmpfs=false --cap-drop ALL -v /home/rocketmq/store \
    -e ROCKETMQ_ORDER_MESSAGE_ENABLE=true $IMAGE`)
  await host.waitForLog('single', /boot success/)
  await host.run('docker exec single apogee send orders hello')
  const config = await host.run('docker exec single mqadmin getNamesrvConfig -n localhost:9876')
  match(config, /orderMessageEnable\s+= +true/)
  const orphan = (await host.run("docker exec single sh -c 'sleep 0 & echo $!'")).trim()
  await host.until(`docker exec single test ! -e /proc/${orphan}`)
  await host.run('docker kill --signal HUP single')
  await host.waitForLog('single', /"event":"reload"/)
  await host.run('docker stop --time 60 single')
  equal(await host.exitCode('single'), 0)
  doesNotMatch(await host.run('docker logs single'), /"level":"error"|server_not_recorded/)
})

test('a volume that the user may not write is named with its owner', async () => {
  const { code, stderr } = await host.attempt(`
    mkdir -m 755 of-root
    docker run --rm --network none -v ./of-root:/home/rocketmq/store $IMAGE`)
  equal(code, 1)
  match(
    stderr,
    /\/home\/rocketmq\/store belongs to root \(mode 755\), and this process runs as rocketmq/,
  )
})

test('with 256 MB it takes more messages than that, and serves them again', async (t) => {
  await host.run(`docker run -d --name single --memory 256m --memory-swap 256m ${PORTS} $IMAGE`)
  await host.waitForLog('single', /boot success/)
  const config = await host.run('apogee admin getBrokerConfig -b 127.0.0.1:10911')
  match(config, /connectionMemoryMax\s+33554432/)
  // Exit code 5 means that some requests failed.
  const bench = async (words: string): Promise<{ messages: number; failures: object }> =>
    JSON.parse(await host.run(`apogee bench ${words} -o json || [ $? = 5 ]`))
  const sent = await Promise.all([
    bench('produce --topic small --count 50000 --size 1024 --keys --producers 4 --timeout 60s'),
    bench('produce --topic large --count 260 --size 1000000 --in-flight 8 --timeout 60s'),
  ])
  // A broker whose disk is slow refuses sends, and must still not be killed.
  ok(sent[0].messages > 25_000 && sent[1].messages > 200, JSON.stringify(sent))
  assertBound(
    sent.every(({ failures }) => Object.keys(failures).length === 0),
    `the broker was too slow for some sends: ${JSON.stringify(sent)}`,
  )
  const read = await Promise.all(
    ['small', 'large'].map((topic, at) => {
      const options = `--from first --count ${sent[at]!.messages} --idle 60s`
      return bench(`consume --topic ${topic} --group ${topic} ${options}`)
    }),
  )
  ok(read.every(({ messages }, at) => messages >= sent[at]!.messages))
  deepEqual(
    read.map(({ failures }) => failures),
    [{}, {}],
  )
  const statuses = await host.run("docker exec single sh -c 'cat /proc/[0-9]*/status'")
  const peaks = [...statuses.matchAll(/VmHWM:\s+(\d+)/g)].map(([, kib]) => Number(kib) / 1024)
  t.diagnostic(`peak of resident memory: ${Math.max(...peaks).toFixed(0)} MiB`)
  t.diagnostic(`refused sends: ${JSON.stringify(sent.map(({ failures }) => failures))}`)
  await host.run('docker stop --time 60 single')
  equal(await host.exitCode('single'), 0)
})
