import { usageError } from '../../admin-error.ts'
import { ORDER_NAMESPACE } from '../../operations/namesrv-operations.ts'
import { remappedByOrderConf } from '../../operations/topic/key-remapping.ts'
import { type AdminCommand, command } from '../command.ts'
import { TOPIC, TOPIC_ARGUMENT } from '../shared/options.ts'
import { done, record } from '../shared/output.ts'

interface Options {
  readonly topic: string
  readonly orderConf?: string
  readonly method: string
}

/** Java's clients cannot use a topic whose order configuration has another form. */
export const ORDER_CONF: RegExp = /^[^:;]+:[0-9]+(?:;[^:;]+:[0-9]+)*;?$/

/** Java: UpdateOrderConfCommand. Codes 100, 101, 102. */
export const updateOrderConf: AdminCommand = command<Options>({
  name: 'updateOrderConf',
  path: ['topic', 'order-conf'],
  summary: 'Get, set or delete the queue configuration of an ordered topic',
  options: [
    TOPIC,
    {
      flags: '-v, --orderConf <list>',
      key: 'orderConf',
      help: 'brokerName1:queues;brokerName2:queues',
    },
    {
      flags: '-m, --method <method>',
      key: 'method',
      help: 'put, get or delete',
      required: true,
      choices: ['put', 'get', 'delete'],
    },
  ],
  arguments: [TOPIC_ARGUMENT],
  examples: ['topic order-conf orders -m put -v broker-a:4', 'updateOrderConf -t orders -m get'],
  damage: ({ method, topic }) =>
    method === 'delete' ? `The order configuration of ${topic} will be deleted.` : null,
  async remaps({ admin }, { topic, orderConf = '', method }) {
    if (method === 'get' || (method === 'put' && !ORDER_CONF.test(orderConf))) return []
    return await remappedByOrderConf(admin, new Map([[topic, method === 'put' ? orderConf : null]]))
  },
  async run({ admin }, { topic, orderConf, method }) {
    if (method === 'get') {
      return record({ topic, orderConf: await admin.namesrv.getKv(ORDER_NAMESPACE, topic) })
    }
    if (method === 'delete') {
      const { problems } = await admin.namesrv.deleteKv(ORDER_NAMESPACE, topic)
      return done(`order configuration of ${topic} deleted`, { topic }, { problems })
    }
    if (orderConf === undefined) {
      throw usageError('--orderConf is required with --method put')
    }
    if (!ORDER_CONF.test(orderConf)) {
      throw usageError(`--orderConf: ${orderConf} is not a list such as broker-a:4;broker-b:4`)
    }
    const { problems } = await admin.namesrv.putKv(ORDER_NAMESPACE, topic, orderConf)
    return done(
      `order configuration of ${topic} is ${orderConf}`,
      { topic, orderConf },
      { problems },
    )
  },
})
