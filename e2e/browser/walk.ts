// A walk through every page and each destructive action. It is the same for both products, and for mouse and keyboard.
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { type Producer, RetryLater, Unrecoverable } from 'apogee'
import type { Browser } from 'playwright-core'
import { ADMIN } from '../access/conf.ts'
import { until } from '../harness/until.ts'
import { type Scene, WAIT_MS } from './clusters.ts'
import { Visitor } from './visitor.ts'

const MARKUP = '<img src=x onerror=alert(1)>'
const FORMULA = '=HYPERLINK("x")'
/** A double would turn this into 9007199254740992. */
const LONG_ID = '9007199254740993'
const LARGE_BYTES = 300 * 1024

interface WalkOptions {
  /** Begins the names of this walk. */
  readonly prefix: string
  readonly isApache: boolean
  readonly usesKeyboard: boolean
}

class Walk {
  readonly options: WalkOptions
  /** Names may have % and |, which mean something in addresses. */
  readonly topic: string
  readonly idle: string
  readonly failing: string
  scene!: Scene
  browser!: Browser
  visitor!: Visitor
  producer!: Producer
  /** The bodies that the group `failing` has consumed. */
  readonly consumed: string[] = []
  isFailing = true
  firstId = ''

  constructor(options: WalkOptions) {
    this.options = options
    this.topic = `${options.prefix}%2F|orders`
    this.idle = `${options.prefix}%3F|idle`
    this.failing = `${options.prefix}-failing`
  }

  async lagOfIdle(): Promise<number> {
    return (await this.scene.admin.groups.lag(this.idle)).totalLag
  }
}

/** Declares the tests of one walk, which build on each other. */
export function testWalk(
  started: () => { scene: Scene; browser: Browser },
  options: WalkOptions,
): void {
  const walk = new Walk(options)
  let isOnTrack = true
  before(async () => {
    Object.assign(walk, started())
    walk.visitor = await Visitor.arrive(walk.browser, walk.scene.url, {
      usesKeyboard: options.usesKeyboard,
    })
  })
  after(() => walk.visitor.page.context().close())
  for (const [title, step] of STEPS) {
    test(title, async () => {
      ok(isOnTrack, 'an earlier step has failed')
      isOnTrack = false
      await step(walk)
      isOnTrack = true
    })
  }
}

const STEPS: readonly [string, (walk: Walk) => Promise<void>][] = [
  ['a wrong password is refused, and the right one leads to the overview', logIn],
  ['a topic is created, and gets hostile messages and groups', createTopic],
  ['messages are found by text, tag, time, key and id, and stay text', findMessages],
  ['a body is shown as JSON, hex or truncated, and is edited and sent again', readBodies],
  ['the timeline has the retry and the dead letter', readTimeline],
  ['the live tail shows a new message, and waiting ones are listed', followTopic],
  ['an id leads to a pending or consumed message, and a queue is read forward', readStatuses],
  ['a group tells why it is behind, and a reset says what it skips', resetGroup],
  ['dead letters are resent and dismissed, each with its outcome', resolveDeadLetters],
  ['the cluster shows brokers and connections, and a key is changed', inspectCluster],
  ['a user is created, given rules, changed and deleted', manageUsers],
  ['a user who may only look sees no buttons', observeOnly],
  ['a change of queues, and deleting a group and a topic, say what is lost', deleteAll],
]

async function logIn({ visitor }: Walk): Promise<void> {
  await visitor.logIn({ ...ADMIN, secretKey: 'guess' })
  await visitor.sees('Incorrect username or password')
  await visitor.check()
  await visitor.logIn(ADMIN)
  await visitor.sees(/^Samples since \d\d:\d\d UTC\+8$/)
  await visitor.page.getByRole('region', { name: 'Problems' }).waitFor()
  await visitor.check()
}

async function createTopic(walk: Walk): Promise<void> {
  const { failing, idle, scene, topic, visitor } = walk
  await visitor.follow('Topics')
  await visitor.press('Create topic')
  await visitor.fill('Name', MARKUP)
  await visitor.press('Create topic')
  await visitor.sees('The request failed')
  await visitor.check()
  await visitor.fill('Name', topic)
  await visitor.fill('Queues per broker', '2')
  await visitor.press('Create topic')
  await visitor.sees(`Topic ${topic} was created.`)
  await visitor.sees('Last message')
  await scene.idleGroup(idle, topic)
  await scene.admin.groups.create(failing)
  const client = scene.client(`${walk.options.prefix}${MARKUP.replaceAll(' ', '/')}`)
  walk.producer = await client.producer({ group: 'P_walk' })
  const first = {
    body: `{"id":${LONG_ID},"note":"${MARKUP}"}`,
    tag: MARKUP,
    keys: ['order-1', FORMULA],
  }
  walk.firstId = (
    await walk.producer.send({ topic, ...first, properties: { [MARKUP]: FORMULA } })
  ).messageId
  await walk.producer.send({
    topic,
    body: `${'large '.repeat(LARGE_BYTES / 6)}end`,
    keys: ['large'],
  })
  await walk.producer.send({ topic, body: Buffer.from([0, 255, 65]), keys: ['binary'] })
  for (const key of ['bad-1', 'bad-2', 'bad-3'])
    await walk.producer.send({ topic, body: `${FORMULA} ${key}`, keys: [key] })
  const consumer = await client.consumer({
    group: failing,
    subscriptions: { [topic]: '*' },
    from: 'first',
  })
  void consumer.run(({ body, reconsumeTimes }) => {
    if (!walk.isFailing || !body.includes('bad-')) return void walk.consumed.push(body.toString())
    throw reconsumeTimes === 0 ? new RetryLater({ delayLevel: 1 }) : new Unrecoverable('it is bad')
  })
  await visitor.follow('Topics')
  await visitor.fill('Search in Topics', topic)
  await visitor.seesRow(topic, '2', '6')
  await visitor.check()
}

async function findMessages({ firstId, topic, visitor }: Walk): Promise<void> {
  const search = async (label: string, text: string, summary: string): Promise<void> => {
    await visitor.fill(label, text)
    await visitor.press('Search')
    await visitor.sees(summary)
  }
  await visitor.follow('Messages')
  await search('Topic', topic, '6 found among all 6.')
  await visitor.check()
  match(await visitor.page.locator('tbody tr').first().innerText(), /bad-3/)
  // The text is at the end of a body that is stored compressed.
  await search('Text in the body or a property', 'large end', '1 found among all 6.')
  await search('Text in the body or a property', FORMULA, '4 found among all 6.')
  const csv = await visitor.downloads('Export CSV')
  ok(csv.includes(`"'=HYPERLINK(""x"") bad-1"`) && !csv.includes(',"='), csv)
  await search('Tag', MARKUP, '1 found among all 6.')
  await visitor.seesRow(MARKUP, `order-1 ${FORMULA}`)
  await visitor.page.reload()
  await visitor.sees('1 found among all 6.')
  await visitor.open(`messages?topic=${encodeURIComponent(topic)}&from=${Date.now() + 60_000}`)
  await visitor.sees('No message matches.')
  await search('From (UTC+8)', '', '6 found among all 6.')
  await search('ID or key', 'binary', '1 found.')
  await visitor.seesRow('00 ff 41')
  await visitor.fill('Find a message by ID', firstId)
  await visitor.page.keyboard.press('Enter')
  await visitor.page.getByRole('heading', { name: firstId }).waitFor()
}

async function readBodies({ scene, topic, visitor }: Walk): Promise<void> {
  await visitor.sees(LONG_ID)
  await visitor.sees(/^Stored on /)
  await visitor.check()
  await visitor.follow('Hex')
  await visitor.sees('00000000  7b 22 69 64')
  await visitor.press('Edit and send again')
  await visitor.fill('Keys', 'edited')
  await visitor.check()
  await visitor.press('Send')
  await visitor.sees('The message was sent.')
  await visitor.sees(LONG_ID)
  await until(
    'the copy is indexed',
    WAIT_MS,
    async () => (await scene.admin.messages.byKey(topic, 'edited')).results.length > 0,
  )
  const [copy] = (await scene.admin.messages.byKey(topic, 'edited')).results
  deepEqual([copy!.tags, copy!.properties.get(MARKUP)], [MARKUP, FORMULA])
  await visitor.open(`messages?topic=${encodeURIComponent(topic)}&key=large`)
  await visitor.follow(/^\d{4}-.* UTC\+8$/)
  await visitor.sees('Showing the first 256 KiB of 300 KiB.')
  equal((await visitor.downloads('Download 300 KiB')).length, LARGE_BYTES + 3)
}

async function readTimeline({ failing, idle, topic, visitor }: Walk): Promise<void> {
  await visitor.open(`messages?topic=${encodeURIComponent(topic)}&key=bad-1`)
  await visitor.follow(/^\d{4}-/)
  await visitor.seesRow(failing, 'Dead-lettered')
  await visitor.seesRow(idle, 'Not delivered: the group is offline')
  await visitor.follow('Dead-lettered')
  await visitor.sees(`%DLQ%${failing}`)
  await visitor.sees('Retry 1')
  const steps = await visitor.page.locator('.timeline b').allInnerTexts()
  deepEqual(
    steps.map((step) => step.replace(/ (?:from|on) .*/, '')),
    ['Sent', 'Stored', 'Retry 1', 'Dead-lettered'],
  )
  await visitor.check()
}

async function followTopic({ options, producer, scene, topic, visitor }: Walk): Promise<void> {
  await visitor.open(`messages?topic=${encodeURIComponent(topic)}`)
  await visitor.follow('Live tail')
  await visitor.sees(/^Live: /)
  await producer.send({ topic, body: 'just now' })
  await visitor.seesRow('just now')
  await visitor.press('Pause')
  await visitor.check()
  await producer.send({ topic, body: 'in an hour', delayMs: 3_600_000 })
  const check = async (): Promise<'unknown'> => 'unknown'
  const transactions = await scene
    .client(`${options.prefix}-tx`)
    .transactionProducer({ group: 'P_tx', check })
  await transactions.sendInTransaction({ topic, body: 'undecided' }, check)
  await visitor.follow('Waiting')
  if (options.isApache) return await visitor.sees(/^Listing waiting messages requires Apogee/)
  await visitor.seesRow('undecided', 'Open transaction')
  await visitor.seesRow('in an hour')
  await visitor.check()
  await visitor.follow(/^\d{4}-/)
  await visitor.sees(/as a half message$/)
}

async function readStatuses(walk: Walk): Promise<void> {
  const { failing, firstId, options, producer, scene, topic, visitor } = walk
  const page = `messages?topic=${encodeURIComponent(topic)}`
  const { messageId } = await producer.send({ topic, body: 'pending', delayMs: 3_600_000 })
  await visitor.open(`${page}&key=${firstId}`)
  await visitor.seesRow(
    failing,
    options.isApache ? 'Unknown: consumed, skipped or retrying' : 'Consumed',
  )
  await visitor.open(`${page}&key=${messageId}`)
  await visitor.sees(/for scheduled delivery$/)
  const [first] = (await scene.admin.search.byId(firstId, topic)).results
  await visitor.open(`${page}&broker=${first!.brokerName}&queue=${first!.queueId}&offset=0`)
  await visitor.sees(/found, oldest first/)
  match(await visitor.page.locator('tbody tr').first().innerText(), /order-1/)
  await visitor.check()
}

async function resetGroup(walk: Walk): Promise<void> {
  const { idle, topic, visitor } = walk
  await visitor.follow('Groups')
  await visitor.seesRow(idle, topic, '8')
  await visitor.check()
  await visitor.follow(idle)
  await visitor.page.getByRole('strong').getByText('No consumer is online').waitFor()
  await visitor.check()
  await visitor.press('Reset offsets')
  await visitor.choose('Continue from', 'The end')
  await visitor.sees('8 messages will be skipped.')
  await visitor.check()
  equal(await walk.lagOfIdle(), 8)
  await visitor.press('Reset offsets')
  await visitor.sees(`The offsets of ${idle} were reset.`)
  equal(await walk.lagOfIdle(), 0)
  await visitor.press('Reset offsets')
  await visitor.sees('8 messages will be redelivered.')
  await visitor.press('Reset offsets')
  await until('the lag is back', WAIT_MS, async () => (await walk.lagOfIdle()) === 8)
}

async function resolveDeadLetters(walk: Walk): Promise<void> {
  const { consumed, failing, scene, visitor } = walk
  await until(
    'all are dead letters',
    WAIT_MS,
    async () => (await scene.admin.deadLetters.select(failing)).total === 3,
  )
  walk.isFailing = false
  await visitor.follow('Dead letters')
  await visitor.seesRow(failing, '3')
  await visitor.check()
  await visitor.follow(failing)
  await visitor.sees('3 of 3 shown, 0 selected.')
  // Apache's broker can note only that the oldest dead letters are resolved.
  const [oldest, second] = (
    await scene.admin.deadLetters.newest(await scene.admin.deadLetters.select(failing), 3)
  ).letters.toReversed()
  await visitor.tick(`Select ${oldest!.msgId}`)
  await visitor.check()
  await visitor.press('Dismiss selected')
  await visitor.sees('These messages will not be delivered.')
  await visitor.press('Dismiss')
  await visitor.seesRow(oldest!.msgId, 'dismissed')
  await visitor.press('Close')
  await visitor.sees('2 of 2 shown, 0 selected.')
  await visitor.tick(`Select ${second!.msgId}`)
  await visitor.press('Resend selected')
  await visitor.press('Resend')
  await visitor.seesRow(second!.msgId, 'resent')
  await visitor.check()
  await visitor.press('Close')
  await visitor.sees('1 of 1 shown, 0 selected.')
  await visitor.press('Resend all open')
  await visitor.press('Resend')
  await visitor.sees('1 of 1 done, 0 failed.')
  await visitor.press('Close')
  await visitor.sees('The group has no open dead letters.')
  await until(
    'two are consumed',
    WAIT_MS,
    () => consumed.filter((body) => body.includes('bad-')).length === 2,
  )
  ok(!consumed.includes(Buffer.from(oldest!.body).toString()))
}

async function inspectCluster({ options, scene, visitor }: Walk): Promise<void> {
  await visitor.follow('Cluster')
  await visitor.sees(options.isApache ? 'Single master' : '0 B behind')
  await visitor.check()
  await visitor.follow(/^Configuration of /)
  await visitor.fill('Search in Configuration', ADMIN.secretKey)
  await visitor.sees('Nothing matches the search.')
  await visitor.fill('Search in Configuration', 'fileReservedTime')
  await visitor.press('Change fileReservedTime')
  const hours = options.usesKeyboard ? '101' : '100'
  await visitor.fill('Value', hours)
  await visitor.sees('This setting controls retention.')
  await visitor.press('Save')
  await visitor.seesRow('fileReservedTime', hours)
  await visitor.check()
  const { results } = await scene.admin.brokers.config({})
  equal(results.filter(({ value }) => value.get('fileReservedTime') === hours).length, 1)
  await visitor.follow('Cluster')
  await visitor.follow('Connections')
  await visitor.sees(`${options.prefix}${MARKUP.replaceAll(' ', '/')}`)
  await visitor.check()
}

async function manageUsers({ options, scene, topic, visitor }: Walk): Promise<void> {
  const user = `${options.prefix}-shop`
  await visitor.follow('Users and rules')
  await visitor.press('Create user')
  await visitor.fill('Name', user)
  await visitor.press('Create user')
  await visitor.sees('The user has no rules, and therefore no permissions.')
  await visitor.press('Grant a role')
  await visitor.choose('Role', 'Sends to a topic')
  await visitor.fill('Topic', topic)
  await visitor.press('Grant')
  await visitor.seesRow(`Topic:${topic}`, 'Pub', 'Allow')
  await visitor.press('Add a rule')
  await visitor.fill('Resource', `Topic:${topic}`)
  await visitor.tick('Get')
  await visitor.sees(`Allow · Pub · Topic:${topic}`)
  await visitor.check()
  await visitor.press('Save')
  await visitor.seesRow(`Topic:${topic}`, 'Get', 'Allow')
  await visitor.check()
  const confirm = async (
    opener: string,
    loss: string,
    verb: string,
    done: string,
  ): Promise<void> => {
    await visitor.press(opener)
    await visitor.sees(loss)
    if (opener === 'Delete user') await visitor.fill(`Type ${user} to confirm`, user)
    await visitor.press(verb)
    await visitor.page.locator('dialog').waitFor({ state: 'detached' })
    await visitor.sees(done)
  }
  await confirm(
    `Delete the rules for Topic:${topic}`,
    'Allow · Get',
    'Delete',
    'The user has no rules',
  )
  await confirm(
    'Set password',
    'The old password stops working immediately',
    'Set password',
    `User ${user} was updated.`,
  )
  await confirm('Disable', 'All clients of this user will be denied', 'Disable', 'disabled')
  await confirm(
    'Delete user',
    'Its password and 0 rules.',
    'Delete user',
    `User ${user} was deleted.`,
  )
  await rejects(scene.admin.users.get(user), { code: 'ADMIN_USER_NOT_FOUND' })
  await visitor.seesRow('admin', 'Super user')
  await visitor.check()
  await visitor.follow('Audit log')
  if (options.isApache) return await visitor.sees('Only Apogee servers have an audit log.')
  await visitor.seesRow(/^AUTH_DELETE_USER in the console/, `User:${user}`, 'done')
  await visitor.check()
}

async function observeOnly({
  browser,
  failing,
  firstId,
  idle,
  options,
  scene,
  topic,
}: Walk): Promise<void> {
  const keys = { accessKey: `${options.prefix}-observer`, secretKey: 'password-of-the-observer' }
  await scene.admin.access.grant(
    keys.accessKey,
    { observes: true, reads: [{ topic, group: failing, deadLetters: true }] },
    { password: keys.secretKey },
  )
  const visitor = await Visitor.arrive(browser, scene.url)
  await visitor.logIn(keys)
  await visitor.sees('Log out')
  const views = {
    [`topics/${encodeURIComponent(topic)}`]: 'Last message',
    topics: 'Largest lag',
    [`groups/${encodeURIComponent(idle)}`]: 'Owner',
    [`dead-letters/${failing}?all=1`]: '3 of 3 shown',
    [`messages?topic=${encodeURIComponent(topic)}&key=${firstId}`]: 'Current state',
    cluster: 'Configuration',
    'users/admin': 'A Super user needs no rules.',
  }
  for (const [view, text] of Object.entries(views)) {
    // Leaving a view aborts its requests, possibly after their headers have arrived. Only a finished request has a body.
    const finished = visitor.page.waitForEvent('requestfinished', (request) =>
      request.url().endsWith('/access.may'),
    )
    await visitor.open(view)
    await visitor.sees(text)
    const response = await (await finished).response()
    ok(!((await response!.json()) as boolean[]).every(Boolean), view)
    const changing =
      /^(?:Send|Edit|Create|Delete|Reset|Resend|Dismiss|Change|Make|Set|Grant|Add|Disable)/
    deepEqual(await visitor.page.getByRole('button', { name: changing }).allInnerTexts(), [], view)
  }
  const refused = await visitor.page.request.post(`${scene.url}../api/topics.delete`, {
    data: { topic },
  })
  match(await refused.text(), /ADMIN_NO_PERMISSION/)
  await scene.admin.users.update(keys.accessKey, { password: 'another-password' })
  await visitor.open('topics')
  await visitor.sees('Log in to Apogee')
  await visitor.page.context().close()
}

async function deleteAll({ idle, options, scene, topic, visitor }: Walk): Promise<void> {
  await visitor.open(`topics/${encodeURIComponent(topic)}`)
  await visitor.seesRow(idle, '8')
  await visitor.check()
  const [broker] = await scene.admin.topics.brokersOf(topic)
  await visitor.press(`Change ${topic} on ${broker!.brokerName}`)
  await visitor.choose('Permission', 'Write only')
  // Three more are waiting, which Apache's broker cannot list.
  const affected = options.isApache ? 8 : 11
  await visitor.sees(new RegExp(`^${affected} messages of .* will become unreadable\\.$`))
  await visitor.press('Cancel')
  await visitor.press('Delete topic')
  await visitor.sees('8 stored messages.')
  await visitor.sees(options.isApache ? 'could not be counted.' : '3 waiting messages.')
  await visitor.sees(`${idle} has not finished 8 of them.`)
  await visitor.check()
  await visitor.press('Cancel')
  await visitor.follow(idle)
  await visitor.press('Delete group')
  await visitor.sees('Its offsets, with a lag of 8.')
  await visitor.fill(`Type ${idle} to confirm`, idle)
  await visitor.press('Delete group')
  await visitor.sees(`Group ${idle} was deleted.`)
  await rejects(scene.admin.groups.describe(idle), { code: 'ADMIN_GROUP_NOT_FOUND' })
  await visitor.open(`topics/${encodeURIComponent(topic)}`)
  await visitor.press('Delete topic')
  await visitor.fill(`Type ${topic} to confirm`, topic)
  await visitor.press('Delete topic')
  await visitor.sees(`Topic ${topic} was deleted.`)
  await rejects(scene.admin.topics.describe(topic), { code: 'ADMIN_TOPIC_NOT_FOUND' })
  await visitor.press('Log out')
  await visitor.sees('Log in to Apogee')
  await visitor.sees('The initial password is in secrets/access.conf')
  await visitor.check()
}
