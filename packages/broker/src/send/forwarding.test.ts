import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch, type MessageExt, RequestCode } from '@apogee/protocol'
import { Application, type Properties, propertiesOf } from '../testing/application.ts'
import { PopConsumer } from '../testing/pop.ts'
import { sendRequest } from '../testing/requests.ts'

const TRANSACTION = { TRAN_MSG: 'true', PGROUP: 'p' }
const NEW_NAMES = ['CLUSTER', 'MSG_REGION', 'TRACE_ON', 'UNIQ_KEY', 'k']

const sent = (options: Properties) => async (app: Application) => {
  await app.publish('first', { k: 'v', ...options })
  return app.receiveOne('first', 2100)
}

/** The ways in which a message reaches the application that forwards it. */
const HISTORIES: Record<string, (app: Application) => Promise<MessageExt>> = {
  transaction: sent(TRANSACTION),
  'delayed transaction': sent({ ...TRANSACTION, TIMER_DELAY_SEC: '2' }),
  'delay level': sent({ DELAY: '2' }),
  'timer in seconds': sent({ TIMER_DELAY_SEC: '2' }),
  'timer in milliseconds': sent({ TIMER_DELAY_MS: '2000' }),
  'delivery time': (app) => sent({ TIMER_DELIVER_MS: timeIn(app, 2000) })(app),
  retry: async (app) => {
    await app.fail(await sent(TRANSACTION)(app), 2)
    return app.receiveOne('%RETRY%g', 2100)
  },
  "client's own retry": async (app) => {
    await app.failByItself(await sent({ TIMER_DELAY_SEC: '2' })(app), 'first')
    return app.receiveOne('%RETRY%g', 1100)
  },
  'dead letter': async (app) => {
    await app.fail(await sent({ DELAY: '2' })(app), -1)
    return app.receiveOne('%DLQ%g')
  },
  'POP retry': async (app) => {
    await sent({})(app)
    const consumer = new PopConsumer(app.world, app.client, 'popping')
    await consumer.pop({ topic: 'first', invisibleTime: 1000 })
    await app.world.pass(1500)
    return (await consumer.pop({ topic: 'first' }))[0]!.message
  },
}

function timeIn(app: Application, ms: number): string {
  return String(app.world.world.clock.wallMs() + ms)
}

for (const [history, receive] of Object.entries(HISTORIES)) {
  test(`a forwarded ${history} is a new message, with only the options that are set anew`, async (t) => {
    const app = await Application.start()
    t.after(() => app.world.stop())
    const received = propertiesOf(await receive(app))
    const origin = ['RETRY_TOPIC', 'ORIGIN_MESSAGE_ID'].filter((name) => name in received)
    const names = [...NEW_NAMES, ...origin].sort()

    equal((await app.send('next', received)).code, 0)
    const forwarded = await app.receiveOne('next')
    deepEqual([...forwarded.properties.keys()].sort(), names)
    deepEqual([forwarded.sysFlag, forwarded.reconsumeTimes], [0, 0])

    const entry = { flag: 0, body: Buffer.from('x'), properties: new Map(Object.entries(received)) }
    const header = { topic: 'next', batch: true }
    const batch = sendRequest(header, encodeBatch([entry]), RequestCode.SEND_BATCH_MESSAGE)
    equal((await app.world.ask(app.client, batch)).code, 0)
    deepEqual([...(await app.receiveOne('next')).properties.keys()].sort(), names)

    for (const name of ['DELAY', 'TIMER_DELAY_SEC', 'TIMER_DELAY_MS', 'TIMER_DELIVER_MS']) {
      const values: Properties = { TIMER_DELAY_MS: '2000', TIMER_DELIVER_MS: timeIn(app, 2000) }
      equal((await app.send('next', { ...received, [name]: values[name] ?? '2' })).code, 0)
      await app.world.pass(1800)
      deepEqual(await app.receive('next'), [], name)
      await app.receiveOne('next', 400)
    }

    const half = await app.send('next', { ...received, ...TRANSACTION })
    deepEqual(await app.receive('next'), [])
    await app.commit('next', half)
    await app.receiveOne('next')
  })
}

test('a message that was delivered without marks is not delayed or prepared again', async (t) => {
  const app = await Application.start()
  t.after(() => app.world.stop())
  const timer = { TIMER_DELAY_SEC: '60', TIMER_OUT_MS: timeIn(app, -1000), CLUSTER: 'apache' }
  const committed = { TRAN_MSG: 'true', PGROUP: 'other', REAL_TOPIC: 'first' }
  for (const received of [timer, committed]) {
    await app.send('next', received)
    await app.receiveOne('next')
  }
})

test("the retry of a message that carries an earlier retry's origin names its own topic", async (t) => {
  const app = await Application.start()
  t.after(() => app.world.stop())
  await app.publish('next', {
    RETRY_TOPIC: 'first',
    ORIGIN_MESSAGE_ID: 'old',
    DLQ_ORIGIN_TOPIC: 'first',
  })
  await app.fail(await app.receiveOne('next'), 1)
  const { properties } = await app.receiveOne('%RETRY%g', 1100)
  deepEqual([properties.get('RETRY_TOPIC'), properties.has('DLQ_ORIGIN_TOPIC')], ['next', false])
  equal(properties.get('ORIGIN_MESSAGE_ID')?.length, 32)
})

test("an earlier producer's WAIT=false does not weaken a forwarded send", async (t) => {
  const app = await Application.start()
  t.after(() => app.world.stop())
  const { draft } = app.world.broker!.services!.store
  await app.publish('first', { WAIT: 'false' })
  equal(draft.waitStore, false)
  await app.send('next', propertiesOf(await app.receiveOne('first')))
  equal(draft.waitStore, true)
})

for (const history of ['delay level', 'retry']) {
  test(`a ${history} that is sent to its own topic waits for its level each time, unless it has a new delay`, async (t) => {
    const app = await Application.start()
    t.after(() => app.world.stop())
    let message = await HISTORIES[history]!(app)
    for (let round = 0; round < 3; round++) {
      await app.send('first', propertiesOf(message))
      await app.world.pass(1800)
      deepEqual(await app.receive('first'), [])
      message = await app.receiveOne('first', 400)
    }
    await app.send('first', { ...propertiesOf(message), TIMER_DELAY_MS: '300' })
    await app.receiveOne('first', 500)
  })
}
