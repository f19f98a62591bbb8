// The steps and checks that all migration paths share.
import { deepEqual, equal } from 'node:assert/strict'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { assertBound } from '@apogee/base/testing'
import { startApogeeProcess } from '../harness/apogee.ts'
import { commitOffset, committedOffset } from '../harness/broker-facts.ts'
import { createGroup, createTopic, RawClient } from '../harness/raw-client.ts'
import { readQueue } from '../harness/read-queue.ts'
import type { BrokerConf } from '../harness/target.ts'
import {
  APPLICATION_CONF,
  Application,
  isDeliverable,
  type MessageEvent,
  QUEUES,
  streamOf,
  TOPICS,
} from './application.ts'
import {
  DIRECT_TOPIC,
  fill,
  longestGap,
  PAUSE_MAX_MS,
  seconds,
  writePause,
} from './direct-writes.ts'
import { type ApacheVersion, type Member, Site } from './site.ts'

const LOG_FILE_BYTES = 2 << 20
export const JOURNEY_CONF: BrokerConf = {
  ...APPLICATION_CONF,
  mappedFileSizeCommitLog: LOG_FILE_BYTES,
  maxMessageSize: LOG_FILE_BYTES / 2,
  maxHashSlotNum: 10_000,
  maxIndexNum: 100_000,
}
/** Running consumers would restore lost offsets from their memory. This group has none, and a backlog in every log file. */
const OFFLINE_GROUP = 'Offline'
const OFFLINE_OFFSET = 2

export class Journey {
  readonly site: Site
  private readonly t: TestContext
  private readonly application: Application
  private readonly pausesMs = new Map<string, number>()
  /** The part of the current switch that the bound on its pause excludes. */
  private shutdownMs = 0

  private constructor(t: TestContext, site: Site, application: Application) {
    this.t = t
    this.site = site
    this.application = application
  }

  /** Starts an Apache cluster with several log files and a running application. */
  static async start(
    t: TestContext,
    version: ApacheVersion,
    confs: readonly BrokerConf[],
  ): Promise<Journey> {
    const site = await Site.create(
      version,
      confs.map((conf) => ({ ...JOURNEY_CONF, ...conf })),
    )
    await Promise.all(site.members.map((member) => site.start(member, 'apache')))
    const { address } = await site.master()
    await createTopic(address, DIRECT_TOPIC, 1)
    await createGroup(address, OFFLINE_GROUP)
    // An Apache slave that connects later would copy only the last file.
    await fill(address, LOG_FILE_BYTES / 2)
    await site.replicated()
    await commitOffset(address, OFFLINE_GROUP, DIRECT_TOPIC, 0, OFFLINE_OFFSET)
    const application = await Application.start(site)
    t.after(() => application.stopSending())
    await application.roundTrip()
    await fill(address, 3 * LOG_FILE_BYTES)
    return new Journey(t, site, application)
  }

  /** Starts the copy that `copyTo` makes, and compares it with the cluster. */
  async rehearse(copyTo: (store: string) => Promise<unknown>): Promise<void> {
    const dir = join(this.site.dir, 'rehearsal')
    const store = join(dir, 'store')
    const before = [...this.application.consumed]
    await copyTo(store)
    const { ports, running } = await startApogeeProcess(
      'start',
      ['--store', store, '--namesrv-port', '0'],
      dir,
    )
    await this.site.check('--against', `127.0.0.1:${ports.namesrv}`)
    await assertStored(`127.0.0.1:${ports.broker}`, before)
    await assertOffsetKept(`127.0.0.1:${ports.broker}`)
    await running.stop()
  }

  /** Signals the members in this order, and waits for all to exit. */
  async stopApache(...members: Member[]): Promise<void> {
    const startMs = performance.now()
    await Promise.all(members.map((one) => this.site.stop(one)))
    this.shutdownMs = performance.now() - startMs
    this.t.diagnostic(`Apache's shutdown took ${seconds(this.shutdownMs)}`)
  }

  /** Runs a step that replaces the master, waits for the application to recover, and reports what the step has cost. */
  async switchMaster(name: string, action: () => Promise<void>): Promise<void> {
    const { application, site, t } = this
    const startMs = performance.now()
    const pauseMs = await writePause(site, action)
    await application.roundTrip()
    const gap = (events: readonly MessageEvent[], stream: string): string => {
      const own = events.filter(({ atMs, id }) => atMs > startMs && streamOf(id) === stream)
      return seconds(longestGap([startMs, ...own.map(({ atMs }) => atMs)]))
    }
    const { acknowledged, consumed } = application
    const repeats = splitDuplicates(consumed).duplicates.filter(({ atMs }) => atMs > startMs)
    t.diagnostic(
      `${name}: writes paused for ${seconds(pauseMs)} at the server; ` +
        `sends for ${gap(acknowledged, 'plain')} (ordered ${gap(acknowledged, 'ordered-a')}), ` +
        `deliveries for ${gap(consumed, 'plain')} (ordered ${gap(consumed, 'ordered-a')}); ` +
        `duplicates: ${countByStream(repeats)}`,
    )
    this.pausesMs.set(name, pauseMs - this.shutdownMs)
    this.shutdownMs = 0
    const { address } = await site.master()
    await assertOffsetKept(address)
    await fill(address, LOG_FILE_BYTES)
  }

  /** Checks the application's history, and that the master has every message that either product has delivered. */
  async finish(): Promise<void> {
    const { application, site, t } = this
    const { acknowledged, consumed } = application
    await application.stopSending()
    await application.drained()
    const { duplicates, firsts } = splitDuplicates(consumed)
    t.diagnostic(`${acknowledged.length} acknowledged; duplicates: ${countByStream(duplicates)}`)
    const ids = firsts.map(({ id }) => id)
    deepEqual(
      ids.filter((id) => !isDeliverable(id)),
      [],
    )
    for (const stream of application.streams.filter((name) => name.startsWith('ordered'))) {
      const own = ids.filter((id) => streamOf(id) === stream)
      deepEqual(
        own,
        own.map((_, sequence) => `${stream}:${sequence}`),
      )
    }
    await assertStored((await site.master()).address, firsts)
    await site.replicated()
    // Checked last, so that a slow switch cannot hide a lost message.
    for (const [name, pauseMs] of this.pausesMs)
      assertBound(pauseMs <= PAUSE_MAX_MS, `${name}: writes paused for ${seconds(pauseMs)}`)
  }
}

async function assertOffsetKept(address: string): Promise<void> {
  equal(await committedOffset(address, OFFLINE_GROUP, DIRECT_TOPIC, 0), OFFLINE_OFFSET)
}

async function assertStored(address: string, messages: readonly MessageEvent[]): Promise<void> {
  const missing = new Set(messages.map(({ id }) => id))
  const client = await RawClient.connect(address)
  try {
    for (const topic of TOPICS) {
      for (let queueId = 0; queueId < QUEUES; queueId++) {
        const records = await readQueue(client, { group: OFFLINE_GROUP, topic, queueId })
        for (const { body } of records) missing.delete(String(body))
      }
    }
  } finally {
    client.close()
  }
  deepEqual([...missing], [])
}

function splitDuplicates(
  events: readonly MessageEvent[],
): Record<'firsts' | 'duplicates', MessageEvent[]> {
  const copies = [...Map.groupBy(events, ({ id }) => id).values()]
  return { firsts: copies.map((all) => all[0]!), duplicates: copies.flatMap((all) => all.slice(1)) }
}

function countByStream(events: readonly MessageEvent[]): string {
  const streams = [...Map.groupBy(events, ({ id }) => streamOf(id))]
  return streams.map(([stream, all]) => `${all.length} ${stream}`).join(', ') || 'none'
}
