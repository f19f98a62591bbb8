// Checks each guarantee of table.ts with each client version: directly on two masters, and through the one address.
import { deepEqual, match, notDeepEqual, ok } from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { type Program, programsOf, usesGrpc } from '../programs/clients.ts'
import { type Driver, isSelected, type Observations } from '../programs/driver.ts'
import type { Site } from '../programs/operator.ts'
import { type ClusterSite, Network } from './network.ts'
import { RUN_VERSIONS } from './run-versions.ts'
import {
  EXCEPTIONS,
  exceptionOf,
  GUARANTEES,
  type Path,
  titleOf,
  VERSIONS,
  type Version,
} from './table.ts'

const PATHS = ['direct', 'proxied'] as const
/** A version needs CPU time only while it starts, and then mostly waits for its clients' periodic tasks. */
const VERSIONS_AT_ONCE = 6
const MISSING_API = /NoClassDefFoundError: \S+\/Request|not in this version's API/

let network: Network
let direct: ClusterSite
let twoMasters: ClusterSite
let oneMaster: ClusterSite
let lastStart: Promise<unknown> = Promise.resolve()

function programsFor({ library }: Version): Program[] {
  return programsOf(library).filter(({ name }) => name in GUARANTEES)
}

function siteOf(client: Version, path: Path): Site {
  if (path === 'proxied') return client.omitsBrokerName === true ? oneMaster : twoMasters
  return usesGrpc(client.library) ? { ...direct, address: direct.grpcAddress } : direct
}

function check(client: Version, path: Path, program: string, seen: Observations): void {
  if (client.lacks?.includes(program) === true) {
    match(seen['error'] ?? '', MISSING_API)
    return
  }
  const { expected, grpc = expected } = GUARANTEES[program]!
  const exception = exceptionOf(client, path, program)
  deepEqual(seen, exception?.observed ?? (client.library === 'grpc' ? grpc : expected))
}

/** Clients start one at a time, and load their classes in an unchecked run, because some timeouts are fixed at 3 s. */
function start(client: Version, warmUp: Program): Promise<Driver> {
  const started = lastStart.then(async () => {
    const driver = await network.startClient(client)
    await driver.run(warmUp, siteOf(client, 'direct'))
    return driver
  })
  lastStart = Promise.allSettled([started])
  return started
}

function casesOf(client: Version): { title: string; path: Path; program: Program }[] {
  const cases = programsFor(client).flatMap((program) =>
    PATHS.map((path) => ({ title: `${titleOf(client)} ${path} ${program.name}`, path, program })),
  )
  return cases.filter(({ title }) => isSelected(title))
}

function testVersion(client: Version): void {
  const firstMessage = programsFor(client).find(({ name }) => name === 'firstMessage')!
  let driver: Driver
  before(async () => {
    driver = await start(client, firstMessage)
  })
  after(() => driver.kill())

  for (const { path, program, title } of casesOf(client)) {
    test(title, async () => {
      check(client, path, program.name, await driver.run(program, siteOf(client, path)))
    })
  }
  if (client.omitsBrokerName !== true) return
  test(`${titleOf(client)} is refused by the one address of two masters`, async () => {
    const { error = '' } = await driver.run(firstMessage, twoMasters)
    // The C++ library does not pass the broker's remark on.
    match(error, client.library === 'python' ? /SendSyncFailed/ : /PROXY_BROKER_NOT_NAMED/)
  })
}

test('every exception names a tested case, and differs from the guarantee', () => {
  for (const { clients, observed, program } of EXCEPTIONS) {
    notDeepEqual(observed, GUARANTEES[program]?.expected)
    for (const title of clients) {
      const client = VERSIONS.find((one) => titleOf(one) === title)
      ok(
        client !== undefined && programsOf(client.library).some(({ name }) => name === program),
        title,
      )
    }
  }
})

describe('client versions', { concurrency: VERSIONS_AT_ONCE }, () => {
  const selected = RUN_VERSIONS.filter((client) => casesOf(client).length > 0)
  if (selected.length === 0) return
  before(async () => {
    network = await Network.create('apogee-versions', 75)
    direct = await network.startDirect({ topology: 'masters', masters: 2 })
    twoMasters = await network.startProxied({ topology: 'masters', masters: 2 })
    oneMaster = await network.startProxied({ topology: 'masters' })
  })
  after(() => network.dispose())

  for (const client of selected)
    describe(titleOf(client), { concurrency: true }, () => testVersion(client))
})
