// Follows docs/operating/deploy.md on three machines with a real systemd. The commands are taken from the page.
import { equal, match, notEqual, ok } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { rootFolder } from '../harness/builds.ts'
import { until } from '../harness/until.ts'
import { Machines, WAIT_MS } from './generated-cluster.ts'
import type { SystemdMachine } from './systemd-machine.ts'

const SUBNET = 61
const BROKER = 'apogee-broker@broker-a'

const page = readFileSync(join(rootFolder, 'docs/operating/deploy.md'), 'utf8')
const [generate, unpack, install, check] = [...page.matchAll(/```sh\n *# on .+\n([^`]+)```/g)].map(
  (found) => `cd /shared\n${found[1]}`,
)
const [moveStore, restore] = [...page.matchAll(/^```sh\n([^#][^`]+)```/gm)].map(
  (found) => found[1]!,
)

let site: Machines
let machines: SystemdMachine[] = []

function installOn(index: number): string {
  return install!.replace('HOST', `mq${index + 1}.example.com`).trimEnd()
}

function installEverywhere(): Promise<string[]> {
  return Promise.all(machines.map((machine, index) => machine.run(installOn(index))))
}

async function property(machine: SystemdMachine, name: string): Promise<string> {
  return (await machine.run(`systemctl show --value -p ${name} ${BROKER}`)).trim()
}

before(async () => {
  site = await Machines.boot(SUBNET, 3)
  machines = site.all
})

after(() => site.remove())

test('the steps of the manual give a cluster that takes messages', async () => {
  const first = machines[0]!
  await Promise.all(machines.map((machine) => machine.run(unpack!)))
  await first.run(generate!)
  match((await first.tryRun(installOn(1))).stderr, /is for mq2.example.com, which does not resolve/)
  await installEverywhere()
  match(await property(first, 'StatusText'), /broker-a\/n0 has started/)
  const admin =
    'APOGEE_ACCESS_KEY=admin APOGEE_SECRET_KEY=$(cat /etc/apogee/secrets/admin.password)'
  await site.waitForDoctor(`${admin} apogee doctor -n '${site.namesrvAddr}'`)
  await first.run(check!)
  match(await first.run('apogee send orders first'), /SEND_OK/)
  const stranger = 'HOME=/tmp apogee send orders second -n mq1.example.com:9876'
  match((await first.tryRun(stranger)).stderr, /sign/)
  equal(await first.run('find /etc/apogee -type f ! -perm 600'), '')
})

test('a second installation changes and restarts nothing', async () => {
  const pid = await property(machines[0]!, 'MainPID')
  for (const output of await installEverywhere()) match(output, /^running: .*\n$/)
  equal(await property(machines[0]!, 'MainPID'), pid)
  match((await machines[0]!.tryRun(installOn(1))).stderr, /but this machine is mq1/)
})

test('the steps of the manual restore the group', async () => {
  const first = machines[0]!
  await first.run('apogee backup -b broker-a --to /backups/broker-a; apogee send orders later')
  await Promise.all(machines.map((one) => one.run(moveStore!)))
  await first.run(restore!)
  await installEverywhere()
  await site.waitForDoctor('apogee doctor')
  const tail = "apogee tail orders --from first --no-follow --format '{{body}}'"
  equal(await first.run(tail), 'first\n')
})

test('a reload applies a changed key, and fails on a mistake', async () => {
  const machine = machines[0]!
  const reload = (hours: string): string =>
    `sed -i '/^fileReservedTime/d; 1a fileReservedTime = ${hours}' /etc/apogee/broker-a.conf; systemctl reload ${BROKER}`
  notEqual((await machine.tryRun(reload('many'))).code, 0)
  await machine.run(reload('100'))
  const isLogged = async (): Promise<boolean> =>
    /config_reloaded.*"fileReservedTime":"100"/.test(await machine.run(`journalctl -o cat`))
  await until('the change is logged', WAIT_MS, isLogged)
})

test('a second group starts beside the first, and an edited file is not replaced silently', async () => {
  const first = machines[0]!
  match(await first.run(installOn(0)), /^kept \/etc\/apogee\/broker-a.conf/)
  const pid = await property(first, 'MainPID')
  await first.run('apogee cluster generate --out /shared/mq --masters 2')
  match((await first.tryRun(installOn(0))).stderr, /nothing was installed.*broker-a.conf/)
  equal(await first.run('ls /etc/apogee'), 'broker-a.conf\nnamesrv.conf\nsecrets\n')
  const [, copy] = /^saved \S+ as (.+)$/m.exec(await first.run(`${installOn(0)} --force`))!
  match(await first.run(`cat ${copy}`), /fileReservedTime = 100/)
  await installEverywhere()
  await until('each group has its preferred leader', WAIT_MS, async () => {
    const route = await first.run('apogee cluster list')
    return [/broker-a.*mq1.example.com:10911/, /broker-b.*mq2.example.com:10921/].every((master) =>
      route.split('\n').some((line) => master.test(line) && /leader|master/i.test(line)),
    )
  })
  await site.waitForDoctor('apogee doctor')
  equal(await property(first, 'MainPID'), pid)
})

test('an invalid file is not installed, and the same edit in the installed and the new file is not a conflict', async () => {
  const machine = machines[1]!
  const file = 'etc/apogee/broker-b.conf'
  const installCopy = 'sh /tmp/copy/install.sh'
  await machine.run(`cp -rp /shared/mq/mq2.example.com /tmp/copy; cp /${file} /tmp/before`)
  await machine.run(`echo flushDiskType = SYNC >> /tmp/copy/${file}`)
  for (let attempt = 0; attempt < 2; attempt++) {
    match((await machine.tryRun(installCopy)).stderr, /broker-b.conf is invalid/)
  }
  await machine.run(`cmp /${file} /tmp/before`)
  await machine.run(`sed -i '$s/.*/fileReservedTime = 48/' /tmp/copy/${file}`)
  await machine.run(`sed -i '1a fileReservedTime=48' /${file}`)
  match(await machine.run(installCopy), /^saved \S+broker-b.conf as .*\ninstalled /)
})

test('an installation does not start a masked broker', async () => {
  const machine = machines[2]!
  await machine.run('systemctl mask --now apogee-broker@broker-b')
  match(await machine.run(installOn(2)), /^skipped apogee-broker@broker-b/)
  notEqual((await machine.tryRun('systemctl is-active apogee-broker@broker-b')).code, 0)
})

test('a broker has no privileges, returns after a kill, and stops cleanly', async () => {
  const machine = machines[1]!
  const pid = await property(machine, 'MainPID')
  const status = await machine.run(`cat /proc/${pid}/status`)
  match(status, /CapBnd:\s+0+\n/)
  match(status, /NoNewPrivs:\s+1\n/)
  match(await machine.run(`cat /proc/${pid}/mounts`), /^\S+ \/ \S+ ro,/m)
  await machine.run(`kill -9 ${pid}`)
  const isBack = async (): Promise<boolean> =>
    (await property(machine, 'NRestarts')) === '1' &&
    (await property(machine, 'ActiveState')) === 'active'
  await until('the broker runs again', WAIT_MS, isBack)
  equal(await property(machine, 'TimeoutStopUSec'), '1min 35s')
  await machine.run(`systemctl stop ${BROKER}`)
  equal(await property(machine, 'Result'), 'success')
  ok((await machines[0]!.run('apogee tail orders --from first --no-follow')).includes('first'))
})

test('a start with a wrong configuration fails, and is not repeated', async () => {
  const machine = machines[1]!
  await machine.run('echo flushDiskType=NEVER >> /etc/apogee/broker-a.conf')
  notEqual((await machine.tryRun(`systemctl start ${BROKER}`)).code, 0)
  equal(await property(machine, 'ActiveState'), 'failed')
})

test('the proxy starts from its sample', async () => {
  const machine = machines[1]!
  await machine.run(`cp /opt/apogee/lib/apogee/conf/rmq-proxy.json /etc/apogee
      cp /opt/apogee/lib/apogee/conf/systemd/apogee-proxy.service /etc/systemd/system
      systemctl start apogee-proxy`)
  equal(await machine.run('systemctl is-active apogee-proxy'), 'active\n')
})
