import { type Attribute, between, LIMIT, oneOf } from './attributes.ts'

const BOOLEAN = { accepts: (value: string) => /^(true|false)$/i.test(value), values: 'true, false' }
const TEXT = { accepts: () => true, values: 'any text' }

/**
 * Attributes that a consumer group may have (Java: SubscriptionGroupAttributes). Except for the first two, they concern
 * only POP consumers and lite topics.
 */
export const GROUP_ATTRIBUTES: ReadonlyMap<string, Attribute> = new Map([
  [
    'body.passthrough',
    {
      changeable: true,
      ...BOOLEAN,
      help: 'Whether Go consumers receive LZ4, zstd and gzip bodies as stored, because the application decompresses them. The default is false.',
    },
  ],
  [
    'max.receive.tps',
    {
      ...LIMIT,
      help: 'Messages per second that each broker delivers to the group. Consumers wait without errors. Unlimited if unset.',
    },
  ],
  [
    'priority.factor',
    {
      changeable: true,
      ...between(0, 100),
      help: "Percentage of the group's POP and gRPC requests that read a priority topic by priority. The others read all priorities in turn. The default is 100.",
    },
  ],
  [
    'lite.bind.topic',
    {
      changeable: true,
      ...TEXT,
      help: 'Topic whose lite topics the group can subscribe to. Lite consumers require it.',
    },
  ],
  [
    'lite.sub.model',
    {
      changeable: true,
      ...oneOf('Shared', 'Exclusive'),
      help: "Shared, the default: consumers of the same lite topic share its messages. Exclusive: a new subscription unsubscribes the group's other consumers from that lite topic.",
    },
  ],
  [
    'lite.sub.reset.offset.exclusive',
    {
      changeable: true,
      ...BOOLEAN,
      help: 'In an Exclusive group, a consumer that takes over a lite topic starts at its first message. The default is false.',
    },
  ],
  [
    'lite.sub.reset.offset.unsubscribe',
    {
      changeable: true,
      ...BOOLEAN,
      help: 'Unsubscribing from a lite topic resets the group to its first message. Stopping a consumer does not. The default is false.',
    },
  ],
  [
    'lite.sub.client.quota',
    {
      changeable: true,
      ...between(-1),
      help: 'Number of lite topics that one consumer can subscribe to. The gRPC SDKs enforce it. The default is 2000.',
    },
  ],
  [
    'lite.sub.client.max.event.cnt',
    {
      changeable: true,
      ...between(10),
      help: "Size of an internal queue of Apache's broker. Apogee has no such queue, and only stores the value.",
    },
  ],
  [
    'lite.sub.wildcard',
    {
      changeable: true,
      ...TEXT,
      help: "The group's consumers share all lite topics of lite.bind.topic without subscribing. Any value except false turns this on. In Apache RocketMQ, false does too.",
    },
  ],
])
