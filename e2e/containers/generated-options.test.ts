// Installs a cluster with all options of `apogee cluster generate` at once, on two sites with IPv6 addresses.
import { equal, match } from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { until } from '../harness/until.ts'
import { INSTALL_ARCHIVE, Machines, WAIT_MS } from './generated-cluster.ts'

const SUBNET = 64
const HOSTS = ['fd00:64::1', 'fd00:64::2', 'fd00:64::3', 'fd00:64::4']
const VIRTUAL = 'fd00:64::100'
const STANDBY = `--context standby`
const NAMES = [...HOSTS, VIRTUAL].map((host) => `IP:${host}`).join(',')
const GENERATE = `cd /shared
openssl req -config /dev/null -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj /CN=mq \\
  -addext subjectAltName=${NAMES} -keyout server.key -out server.pem
apogee cluster generate --mode raft --witness --hosts ${HOSTS.slice(0, 3).join()} --standby-hosts ${HOSTS[3]} --out mq \\
  --virtual-addresses ${VIRTUAL} --proxy-port 8080 --backup-dir /backups --set fileReservedTime=48 \\
  --secure --tls-cert server.pem --tls-key server.key --tls-peer-ca server.pem`
const TAIL = "apogee tail orders --from first --no-follow --format '{{body}}'"

let site: Machines
const run = (script: string): Promise<string> => site.all[0]!.run(script)

before(async () => {
  site = await Machines.boot(SUBNET, HOSTS.length)
})

after(() => site.remove())

test('the cluster passes the check in its generated README, and requires TLS', async () => {
  const prepare = (index: number): string =>
    `ip address add ${HOSTS[index]}/64 dev eth0 nodad\n${INSTALL_ARCHIVE}`
  await Promise.all(site.all.map((machine, index) => machine.run(prepare(index))))
  await run(GENERATE)
  await Promise.all(
    site.all.map((machine, index) => machine.run(`sh /shared/mq/fd00_64__${index + 1}/install.sh`)),
  )
  const [context] = /apogee context add[^`]+(?=\n +apogee doctor)/.exec(
    await run('cat /shared/mq/README.md'),
  )!
  await run(context.replace(/production -n \S+/, `standby -n '[${HOSTS[3]}]:9876'`))
  await run(context)
  match(
    await site.waitForDoctor('apogee doctor'),
    /stable address.* leads to the leader[\s\S]*^0 problems, 0 warnings/m,
  )
  await run('apogee topic create orders -c DefaultCluster')
  match(await run('apogee send orders first'), /SEND_OK/)
  const plain = await site.all[1]!.tryRun(`apogee topic list -n '[${HOSTS[0]}]:9876'`)
  match(plain.stderr, /TLS/)
})

test('the virtual address and the proxies serve clients', async () => {
  const holds = async (index: number): Promise<boolean> =>
    (await site.all[index]!.run(`ip -o address show to ${VIRTUAL}`)) !== ''
  equal((await Promise.all([0, 1, 2].map(holds))).filter(Boolean).length, 1)
  const credentials =
    'APOGEE_ACCESS_KEY=admin APOGEE_SECRET_KEY=$(cat /etc/apogee/secrets/admin.password)'
  const send = `${credentials} apogee send orders second -n '[${HOSTS[2]}]:8080' --tls-ca /etc/apogee/tls/ca.pem`
  match(await run(send), /SEND_OK/)
})

test('the timer is armed, and its service writes a valid backup', async () => {
  const machine = site.all[2]!
  equal(await machine.run('systemctl is-active apogee-backup@broker-a.timer'), 'active\n')
  await machine.run('systemctl start apogee-backup@broker-a; apogee verify /backups/broker-a')
})

test('a switch to the standby site keeps the messages', async () => {
  await run(`apogee standby switch ${STANDBY} --yes`)
  await until('the standby serves the messages', WAIT_MS, async () => {
    const bodies = (await run(`${TAIL} ${STANDBY}`)).trim().split('\n')
    return bodies.sort().join() === 'first,second'
  })
})
