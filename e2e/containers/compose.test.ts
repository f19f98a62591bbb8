// Runs compose files with Docker's own docker-compose, which talks to podman's service.
import { deepEqual, equal, match } from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, type TestContext, test } from 'node:test'
import { shellWord } from '@apogee/base'
import { condaProgram, rootFolder } from '../harness/builds.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { Host, sendAndRead } from './host.ts'
import { baseImage } from './podman.ts'

const PASSWORD = 'the-password-of-this-test'

let host: Host
let java: ClientProgram

before(async () => {
  host = await Host.create()
  host.start('service', `docker system service --time=0 unix://${host.folder}/engine.sock`)
  await host.until('test -S engine.sock')
  java = await host.javaClient({})
})
after(() => host.end())

/** Starts the services of a file until the test ends. Returns the command `docker compose` for that file. */
async function up(t: TestContext, file: string): Promise<string> {
  const compose = [
    `DOCKER_HOST=unix://${host.folder}/engine.sock APOGEE_IMAGE=$IMAGE APOGEE_SECRETS=$PWD/secrets`,
    `HAPROXY_IMAGE=${await baseImage('/sbin/haproxy')}`,
    `${shellWord(await condaProgram('docker-compose'))} -f ${shellWord(file)}`,
  ].join(' ')
  const down = `${compose} down --volumes --timeout 0`
  // Save the containers' logs in the test's folder, which is kept after a failure. The containers are removed.
  t.after(() => host.run(`${compose} logs --timestamps >> containers.log 2>&1 || true; ${down}`))
  await host.run(`${down}; ${compose} up --detach --no-build`)
  return compose
}

function healthy(...containers: string[]): Promise<string> {
  return host.until(containers.map((name) => `docker healthcheck run ${name}`).join(' && '))
}

/** Returns the answer of the console to the host's question for the topics. */
function consoleTopics(headers: Record<string, string> = {}): Promise<string> {
  const request = JSON.stringify({
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
  })
  const program = `fetch('http://127.0.0.1:8082/api/topics.list', ${request}).then((one) => one.text()).then(console.log)`
  return host.run(`${shellWord(process.execPath)} -e ${shellWord(program)}`)
}

test('single.yaml serves the host and other containers', async (t) => {
  await up(t, join(rootFolder, 'deploy/compose/single.yaml'))
  await healthy('apogee-apogee-1')
  await host.run(
    'docker run --rm --network apogee_default $IMAGE apogee send -n apogee:9876 orders inside',
  )
  const args = { namesrv: '127.0.0.1:9876', topic: 'orders' }
  deepEqual(await sendAndRead(java, args, 2), ['inside', 'java-0'])
  match(await consoleTopics(), /"topic":"orders"/)
})

test('raft.yaml refuses strangers, and serves the host and other containers when its leader is killed', async (t) => {
  await host.run(`
    mkdir -m 700 secrets
    echo ${PASSWORD} > secrets/admin-password
    echo the-secret-of-these-servers > secrets/cluster-secret`)
  const compose = await up(t, join(rootFolder, 'deploy/compose/raft.yaml'))
  const services = ['namesrv-0', 'namesrv-1', 'broker-0', 'broker-1', 'broker-2']
  await healthy(...services.map((name) => `apogee-raft-${name}-1`))
  const namesrv = '127.0.0.1:9876;127.0.0.1:9877'
  const keys = `APOGEE_ACCESS_KEY=admin APOGEE_SECRET_KEY=${PASSWORD}`
  const inside = `${keys} docker run --rm --network apogee-raft_default -e APOGEE_ACCESS_KEY -e APOGEE_SECRET_KEY $IMAGE`
  await host.run(`${keys} apogee topic create orders -n '${namesrv}'`)
  match(await consoleTopics(), /CONSOLE_LOGIN_NEEDED/)
  match(
    await consoleTopics({ authorization: `Basic ${btoa(`admin:${PASSWORD}`)}` }),
    /"topic":"orders"/,
  )
  for (const [apogee, nameserver, stable] of [
    [`${keys} apogee`, '127.0.0.1:9876', '127.0.0.1:10915'],
    [`${inside} apogee`, 'namesrv-0:9876', 'broker-a:10915'],
  ]) {
    match(
      await host.run(`${apogee} topic route orders -n ${nameserver}`),
      new RegExp(`0\\W+${stable}`),
    )
    await host.until(`${apogee} doctor -n ${nameserver} | grep '${stable} leads to the leader'`)
  }
  const stranger = await host.attempt(`apogee send -n '${namesrv}' orders stranger`)
  match(stranger.stderr, /NO_PERMISSION|access control|credentials/i)
  await host.run(`${inside} apogee send -n namesrv-0:9876 orders inside`)

  const leader = `${keys} apogee doctor -n '${namesrv}' -o json | grep -m1 -oP 'broker-a/0 127.0.0.1:109\\K\\d'`
  const first = Number(await host.run(leader))
  await host.run(`docker stop --time 0 apogee-raft-broker-${first - 1}-1`)
  await host.until(`${leader} | grep -v ${first}`)
  // Wait until HAProxy has marked the stopped member as down. At that moment HAProxy closes the connections that it is
  // still opening to the member, and pull() does not retry.
  for (const server of [`remoting/n${first - 1}`, `grpc/n${first - 1}`])
    await host.until(
      `docker logs apogee-raft-broker-a-1 2>&1 | grep -E '${server} is (UP|DOWN)' | tail -1 | grep DOWN`,
    )
  const args = { namesrv, topic: 'orders', accessKey: 'admin', secretKey: PASSWORD }
  deepEqual(await sendAndRead(java, args, 2), ['inside', 'java-0'])
  await host.sendByGrpc({ ...args, endpoints: '127.0.0.1:8111' })

  // HAProxy must find the members again at their new IP addresses.
  await host.run(`${compose} up --detach --no-deps --force-recreate broker-0 broker-1 broker-2`)
  await host.until(`${inside} apogee send -n namesrv-0:9876 orders again`)
})

test("the services of RocketMQ's quick start for Compose: a NameServer, a broker and a proxy", async (t) => {
  const service = (name: string, ports: number[], after: string[]): object => ({
    image: host.image,
    container_name: `rmq${name}`,
    ports: ports.map((port) => `${port}:${port}`),
    depends_on: after,
    environment: name === 'namesrv' ? [] : ['NAMESRV_ADDR=rmqnamesrv:9876'],
    command: `sh mq${name}`,
  })
  const services = {
    namesrv: service('namesrv', [9876], []),
    broker: service('broker', [10_909, 10_911, 10_912], ['namesrv']),
    proxy: service('proxy', [8080, 8081], ['broker', 'namesrv']),
  }
  const file = join(host.folder, 'quick-start.yaml')
  writeFileSync(file, JSON.stringify({ name: 'quick-start', services }))
  const compose = await up(t, file)
  await healthy('rmqbroker', 'rmqproxy')
  await host.run('docker exec rmqbroker sh mqadmin updatetopic -t TestTopic -c DefaultCluster')
  await host.sendByGrpc({ endpoints: '127.0.0.1:8081', topic: 'TestTopic' })
  await host.run(`${compose} stop --timeout 60`)
  for (const name of ['rmqproxy', 'rmqbroker', 'rmqnamesrv']) equal(await host.exitCode(name), 0)
})
