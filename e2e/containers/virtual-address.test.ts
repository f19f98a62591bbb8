// Measures what default Java clients see when the Raft leader that holds the virtual address fails. The figures are in
// docs/operating/failover.md.
import { after, before, test } from 'node:test'
import { assertOutage, type Outage } from '../cluster/client-user.ts'
import { Machines } from './generated-cluster.ts'

const SUBNET = 63
const SCALE = Number(process.env['APOGEE_LONG'] ?? 1)
const BROKER = 'apogee-broker@broker-a'
const ANY = Number.POSITIVE_INFINITY
const RESUMES: Outage = { sendGapMs: 5000, consumeGapMs: ANY, failedSends: ANY }

interface Fault {
  readonly name: string
  readonly begin: (index: number) => Promise<unknown>
  readonly end: (index: number) => Promise<unknown>
  /** The limits for Java 5.5, if they are lower than those for both clients. */
  readonly java5?: Outage
  readonly rounds?: number
}

let machines: Machines

const signal = (name: string) => (index: number) =>
  machines.all[index]!.run(`systemctl kill --kill-who=main --signal=${name} ${BROKER}`)
const plug = (isPlugged: boolean) => (index: number) =>
  machines.network.setPlugged(machines.network.places[index]!, isPlugged)

async function cutFromMembers(index: number): Promise<void> {
  const { network } = machines
  const own = network.places[index]!
  const others = network.places.filter((place) => place !== own)
  await Promise.all(others.flatMap((other) => [network.cut(own, other), network.cut(other, own)]))
}

const FAULTS: readonly Fault[] = [
  {
    name: 'is lost',
    rounds: 3,
    begin: (index) => machines.lose(index),
    end: (index) => machines.bringBack(index),
    // A consumer notices the loss at its next offset commit, within 5 s, and then repeats its pull.
    java5: { sendGapMs: 1500, consumeGapMs: 10_000, failedSends: 0 },
  },
  { name: 'hangs', begin: signal('STOP'), end: signal('CONT') },
  { name: 'is cut off from the network', begin: plug(false), end: plug(true) },
  {
    name: 'is cut off from the other members',
    begin: cutFromMembers,
    end: () => machines.network.mend(),
  },
  { name: 'crashes', begin: signal('KILL'), end: () => machines.waitForDoctor() },
  {
    name: 'is stopped',
    begin: (index) => machines.all[index]!.run(`systemctl stop ${BROKER}`),
    end: (index) => machines.all[index]!.run(`systemctl start ${BROKER}`),
  },
]

before(async () => {
  machines = await Machines.boot(SUBNET, 3)
  await machines.deploy('--mode', 'raft', '--virtual-addresses', machines.virtualAddress)
})

after(() => machines.remove())

for (const { begin, end, java5, name, rounds = 1 } of FAULTS) {
  test(`clients resume when the leader with the virtual address ${name}`, async (t) => {
    const users = await machines.startUsers(t)
    const results: [user: string, limits: Outage, outage: Outage][] = []
    const measure = async (event: () => Promise<unknown>, java5Limits = RESUMES): Promise<void> => {
      const sinceMs = Date.now()
      await event()
      await Promise.all(users.map((user) => user.catchUp()))
      for (const user of users) {
        const limits = user.name.startsWith('java5') ? java5Limits : RESUMES
        const outage = await user.outageSoFar(sinceMs)
        results.push([user.name, limits, outage])
        if (outage.sendGapMs <= limits.sendGapMs) continue
        for (const line of await machines.roleChanges(sinceMs)) t.diagnostic(line)
      }
    }
    for (let round = 0; round < rounds * SCALE; round++) {
      const index = await machines.holder()
      await machines.apogee(`broker lead broker-a/n${index}`)
      await Promise.all(users.map((user) => user.catchUp()))
      await measure(() => begin(index), java5)
      // When the member rejoins, the same outage limits apply as when it fails.
      await measure(async () => {
        await end(index)
        await machines.waitForDoctor()
      })
      for (const machine of machines.all)
        await machine.run('systemctl is-active apogee-keepalived@broker-a')
    }
    for (const [user, , outage] of results) t.diagnostic(`${user}: ${JSON.stringify(outage)}`)
    await Promise.all(users.map((user) => user.judge(t, name)))
    for (const [user, limits, outage] of results) assertOutage(user, outage, limits)
  })
}
