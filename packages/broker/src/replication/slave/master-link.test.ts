import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ApogeeError, silentLogger } from '@apogee/base'
import { ManualClock } from '@apogee/env/testing'
import type { HaSlaveState, HaSlaveStatus, HaTarget } from '@apogee/ha'
import { encodeBody, KVTable, RequestCode, ResponseCode } from '@apogee/protocol'
import type { Response } from '@apogee/remoting'
import { BrokerConfig } from '../../config/broker-config.ts'
import type { BrokerConfigValues } from '../../config/config-table.ts'
import { MasterLink } from './master-link.ts'

/** A link between a replication that notes what it is told, and masters that say who they are after 10 ms. */
class Bench {
  readonly clock = new ManualClock()
  /** By main address; missing: cannot be reached. */
  readonly masters = new Map<string, 'apogee' | 'apache' | 'refuses'>()
  readonly told: string[] = []
  readonly errors: unknown[] = []
  /** mappedFileSizeCommitLog of all masters. */
  fileSize = 1024 ** 3
  /** The lines with which all masters say who they are. */
  identity = 'brokerClusterName=DefaultCluster\nbrokerName=broker-a\nbrokerId=0'
  asked = 0
  followed: HaTarget | null = null
  known: { masterAddr: string; haServerAddr: string } | null = null
  readonly status: Pick<HaSlaveStatus, 'state' | 'masterOffset' | 'problem'> = {
    state: 'idle',
    masterOffset: 0,
    problem: null,
  }
  readonly link: MasterLink
  private target = 'nobody'

  constructor(values: Partial<BrokerConfigValues> = {}) {
    const error = (fields: { event: string; code?: string }): void => {
      this.errors.push(fields.code)
    }
    this.link = new MasterLink(BrokerConfig.of({ brokerRole: 'SLAVE', brokerId: 1, ...values }), {
      clock: this.clock,
      log: { ...silentLogger, error },
      client: { invoke: (address, { code }) => this.answer(address, code) },
      master: () => this.known,
      replication: {
        status: this.status,
        follow: (target) => {
          const text = target === null ? 'nobody' : `${target.address} ${target.protocol}`
          if (text !== this.target) this.told.push(text)
          this.target = text
          this.followed = target
          this.status.state = target === null ? 'idle' : 'connecting'
        },
      },
    })
  }

  name(masterAddr: string, haServerAddr: string): void {
    this.known = { masterAddr, haServerAddr }
    this.link.reconcileTarget()
  }

  /** Takes the replication through these states, one after the other. */
  enter(...states: HaSlaveState[]): void {
    for (const state of states) {
      this.status.state = state
      this.link.reconcileTarget()
    }
  }

  async pass(ms: number): Promise<void> {
    await this.clock.advanceAsync(ms)
  }

  /** Takes what was told since the last time. */
  taken(): string[] {
    return this.told.splice(0)
  }

  private answer(address: string, code: number): Promise<Response> {
    const kind = this.masters.get(address)
    const table = new Map([['brokerVersion', '479']])
    table.set('commitLogMinOffset', '4096').set('commitLogMaxOffset', '9000')
    if (kind === 'apogee') table.set('apogeeHaVersion', '1')
    let body = encodeBody(KVTable, { table })
    if (code === RequestCode.GET_BROKER_CONFIG) {
      body = Buffer.from(`${this.identity}\nmappedFileSizeCommitLog=${this.fileSize}\n`)
    } else {
      equal(code, RequestCode.GET_BROKER_RUNTIME_INFO)
      this.asked++
    }
    const answer = kind === 'refuses' ? ResponseCode.SYSTEM_ERROR : ResponseCode.SUCCESS
    return new Promise((resolve, reject) => {
      this.clock.after(10, () => {
        if (kind === undefined) reject(new ApogeeError('REMOTING_CONNECT_FAILED', 'away'))
        else resolve({ code: answer, remark: null, fields: new Map(), body })
      })
    })
  }
}

test('a master says what it speaks before anything is sent to its replication port', async () => {
  const bench = new Bench()
  bench.masters.set('m:1', 'apogee').set('n:1', 'apache')
  bench.link.reconcileTarget()
  deepEqual(bench.taken(), [])
  bench.name('m:1', 'm:2')
  deepEqual(bench.taken(), [])
  await bench.pass(20)
  deepEqual(bench.taken(), ['m:2 apogee'])
  bench.enter('handshake', 'checking', 'following')
  bench.name('n:1', 'n:2')
  deepEqual(bench.taken(), ['nobody'])
  await bench.pass(20)
  deepEqual(bench.taken(), ['n:2 apache'])
  equal(bench.asked, 2)
})

test('after a lost connection it is asked again: another broker may be there', async () => {
  const bench = new Bench()
  bench.masters.set('m:1', 'apogee')
  bench.name('m:1', 'm:2')
  await bench.pass(20)
  bench.enter('handshake', 'following')
  deepEqual(bench.taken(), ['m:2 apogee'])
  bench.masters.delete('m:1')
  bench.enter('connecting')
  await bench.pass(3500)
  deepEqual(bench.taken(), ['nobody'])
  bench.masters.set('m:1', 'apache')
  await bench.pass(1100)
  deepEqual(bench.taken(), ['m:2 apache'])
})

test('a master that speaks another protocol than it has named is asked again', async () => {
  const bench = new Bench()
  bench.masters.set('m:1', 'apogee')
  bench.name('m:1', 'm:2')
  await bench.pass(20)
  deepEqual(bench.taken(), ['m:2 apogee'])
  // Another broker has taken over the ports before the slave has connected.
  bench.masters.set('m:1', 'apache')
  bench.status.problem = { code: 'HA_PROTOCOL_MISMATCH', message: '' }
  for (let i = 0; i < 12 && bench.told.length === 0; i++) {
    bench.enter('handshake', 'refused')
    await bench.pass(1000)
  }
  await bench.pass(20)
  deepEqual(bench.taken(), ['nobody', 'm:2 apache'])
})

const SHORT: Record<string, readonly HaSlaveState[]> = {
  'its master refuses': ['handshake'],
  'cannot take what its master sends': ['handshake', 'checking', 'following'],
}

for (const [what, states] of Object.entries(SHORT)) {
  test(`a slave that ${what} tries again at once, then less and less often`, async () => {
    const bench = new Bench()
    bench.masters.set('m:1', 'apogee')
    bench.name('m:1', 'm:2')
    for (let i = 0; i < 500; i++) {
      await bench.pass(10)
      // The connection is accepted, and ends at once.
      if (bench.status.state === 'connecting') bench.enter(...states, 'connecting')
    }
    ok(bench.asked > 8 && bench.asked < 13, String(bench.asked))
  })
}

test('one that answers without an answer is asked once a second', async () => {
  const bench = new Bench()
  bench.masters.set('m:1', 'refuses')
  bench.name('m:1', 'm:2')
  for (let i = 0; i < 50; i++) {
    bench.link.reconcileTarget()
    await bench.pass(100)
  }
  equal(bench.asked, 5)
  deepEqual(bench.taken(), [])
  bench.link.stop()
  await bench.pass(5000)
  equal(bench.asked, 5)
})

test('a replication port that cannot be connected to keeps its protocol for a while only', async () => {
  const bench = new Bench()
  bench.masters.set('m:1', 'apogee')
  bench.name('m:1', 'm:2')
  await bench.pass(20)
  deepEqual(bench.taken(), ['m:2 apogee'])
  await bench.pass(5000)
  bench.enter('connecting')
  deepEqual(bench.taken(), [])
  await bench.pass(5000)
  bench.enter('connecting')
  deepEqual(bench.taken(), ['nobody'])
  await bench.pass(20)
  deepEqual(bench.taken(), ['m:2 apogee'])
})

test('the address and the protocol of the configuration are used without asking', () => {
  const bench = new Bench({ haMasterAddress: 'x:9', haPeerProtocol: 'apache' })
  bench.link.reconcileTarget()
  deepEqual(bench.taken(), ['x:9 apache'])
  bench.enter('following', 'connecting')
  deepEqual(bench.taken(), [])
  equal(bench.asked, 0)
})

const STRANGERS = {
  'of another name': 'brokerClusterName=DefaultCluster\nbrokerName=broker-b\nbrokerId=0',
  'of another cluster': 'brokerClusterName=other\nbrokerName=broker-a\nbrokerId=0',
  'that is a slave': 'brokerClusterName=DefaultCluster\nbrokerName=broker-a\nbrokerId=2',
}

for (const [what, identity] of Object.entries(STRANGERS)) {
  test(`the log of Apache's broker ${what} is not followed`, async () => {
    for (const values of [{}, { haMasterAddress: 'm:2', haPeerProtocol: 'apache' } as const]) {
      const bench = new Bench(values)
      bench.masters.set('m:1', 'apache')
      bench.identity = identity
      bench.name('m:1', 'm:2')
      await bench.pass(30)
      deepEqual(bench.taken(), [])
      deepEqual(bench.errors, ['HA_IDENTITY_WRONG'])
    }
  })
}

test('a configuration that cannot work is reported once, with a code', async () => {
  const bench = new Bench({ haSharedSecret: 'secret' })
  bench.masters.set('m:1', 'apache')
  bench.name('m:1', 'm:2')
  await bench.pass(20)
  bench.link.reconcileTarget()
  bench.link.reconcileTarget()
  deepEqual(bench.taken(), [])
  deepEqual(bench.errors, ['HA_SECRET_NEEDS_APOGEE'])
})

test("files of another size than the master's are reported before anything is copied", async () => {
  const bench = new Bench()
  bench.masters.set('m:1', 'apache')
  bench.fileSize = 64 * 1024 ** 2
  bench.name('m:1', 'm:2')
  await bench.pass(30)
  equal(bench.link.problem?.code, 'HA_FILE_SIZE_DIFFERS')
  for (let i = 0; i < 50; i++) {
    await bench.pass(1000)
    bench.link.reconcileTarget()
    equal(bench.link.problem?.code, 'HA_FILE_SIZE_DIFFERS')
  }
  deepEqual(bench.errors, ['HA_FILE_SIZE_DIFFERS'])
  deepEqual(bench.taken(), [])
})

test('a master that was replaced by one that fits is followed', async () => {
  const bench = new Bench({ haSharedSecret: 'secret' })
  bench.masters.set('m:1', 'apache')
  bench.name('m:1', 'm:2')
  await bench.pass(30)
  deepEqual(bench.errors, ['HA_SECRET_NEEDS_APOGEE'])
  bench.masters.set('m:1', 'apogee')
  for (let i = 0; i < 12; i++) {
    await bench.pass(1000)
    bench.link.reconcileTarget()
  }
  deepEqual(bench.taken(), ['m:2 apogee'])
  equal(bench.link.problem, null)
})

test("replication gets the range of an Apache master's log once the master is known", async () => {
  const bench = new Bench({ haMasterAddress: 'm:2', haPeerProtocol: 'apache' })
  const target = { address: 'm:2', protocol: 'apache' }
  bench.link.reconcileTarget()
  deepEqual(bench.followed, { ...target, isUnidentified: true })
  bench.masters.set('m:1', 'apache')
  bench.name('m:1', 'm:2')
  await bench.pass(100)
  deepEqual(bench.followed, { ...target, log: { min: 4096, end: 9000 } })
})
