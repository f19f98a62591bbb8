import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { disasterOf, isReady, type Reporter, reasonsOf, type Site } from './sites.ts'

const UNREACHABLE = { code: 'STANDBY_PRIMARY_UNREACHABLE', message: 'no master responds' }
const FULL = { code: 'STANDBY_REJECTS_SENDS', message: 'its disk is full' }
const CUT_OFF = { source: null, problem: UNREACHABLE }

function broker(name: string, site: Partial<Site>): Reporter {
  const usual = { role: 'standby', source: 'a:1', problem: null, canBePromoted: true, logEnd: 0 }
  return { name, brokerName: name.split('/')[0]!, site: { ...usual, ...site } as Site }
}

test('a broker name is ready if any standby is, and unknown if readiness is not reported', () => {
  const [ready, full, old] = [{ notReady: [] }, { notReady: [FULL] }, {}].map((site) =>
    broker('a', site),
  ) as [Reporter, Reporter, Reporter]
  const follower = broker('a', { role: 'primary', isMaster: false })
  const master = broker('a', { role: 'primary', isMaster: true, notReady: [FULL] })
  deepEqual(
    [[full, ready], [full], [old], [full, old], [follower], [follower, master]].map(isReady),
    [true, false, null, null, null, false],
  )
})

test('each reason is listed once, with the brokers that report it', () => {
  const members = [
    broker('a/1', CUT_OFF),
    broker('a/2', { ...CUT_OFF, notReady: [UNREACHABLE, FULL] }),
  ]
  deepEqual(reasonsOf(members), [
    { ...UNREACHABLE, names: ['a/1', 'a/2'] },
    { ...FULL, names: ['a/2'] },
  ])
})

test('in a disaster, the most up-to-date standby of each lost broker name is selected', () => {
  const best = broker('a/2', { ...CUT_OFF, logEnd: 9 })
  const slave = broker('a/3', { ...CUT_OFF, logEnd: 10, canBePromoted: false })
  const empty = broker('b', { ...CUT_OFF, canBePromoted: false })
  deepEqual(disasterOf([broker('a/1', CUT_OFF), best, slave, empty, broker('c', {})]), {
    lost: [
      ['a', best.site],
      ['b', null],
    ],
    replicating: ['c'],
  })
})

test('no switch is advised while another standby replicates, or if none can be promoted', () => {
  equal(disasterOf([broker('a/1', CUT_OFF), broker('a/2', {})]), null)
  equal(disasterOf([broker('a', { ...CUT_OFF, canBePromoted: false })]), null)
})
