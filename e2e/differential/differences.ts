// Every accepted difference between the checkout and Apache RocketMQ or an earlier release. The manual's page is
// generated from this table. Apogee differs from Apache RocketMQ only to prevent harm, which the reason must name.
import type { Difference } from './compare.ts'

export const DIFFERENCES: readonly Difference[] = [
  {
    title: 'Undecodable messages',
    reason:
      'Java discards the rest of a pull response after a body that it cannot decompress, and C++ and Python abort. Apogee dead-letters that message, and delivers the others. It also decompresses a body whose codec the client lacks.',
    observed: {
      'java undecodable: healthy messages': {
        checkout: 'ok1, ok2, ok3, ok4, ok5',
        apache: 'ok1',
        '0.6.0': 'ok1',
        '0.7.0': 'ok1',
      },
      'java undecodable: reads zstd': {
        checkout: 'true',
        apache: 'false',
        '0.6.0': 'false',
        '0.7.0': 'false',
      },
      'python undecodable: process': {
        checkout: 'absent',
        apache: 'crashes',
        '0.6.0': 'crashes',
        '0.7.0': 'crashes',
        '0.8.0': 'crashes',
      },
      'python undecodable: healthy messages': {
        checkout: 'ok1, ok2, ok3, ok4, ok5',
        apache: 'absent',
        '0.6.0': 'absent',
        '0.7.0': 'absent',
        '0.8.0': 'absent',
      },
      'python undecodable: reads zstd': {
        checkout: 'true',
        apache: 'absent',
        '0.6.0': 'absent',
        '0.7.0': 'absent',
        '0.8.0': 'absent',
      },
      'go undecodable: reads zstd': {
        checkout: 'true',
        apache: 'false',
        '0.6.0': 'false',
        '0.7.0': 'false',
      },
    },
  },
  {
    title: 'Batches from C++ and Python',
    reason:
      'These clients mark a batch with `1` instead of `true`. Apache RocketMQ acknowledges it, and stores one unreadable message.',
    observed: {
      'python batch: received': {
        checkout: 'a1 at 0, b2 at 1',
        apache: 'empty at 0',
        '0.6.0': 'empty at 0',
        '0.7.0': 'empty at 0',
        '0.8.0': 'empty at 0',
      },
    },
  },
  {
    title: 'Forwarding to another topic',
    reason:
      'A [forwarded message](../guide/sending.md#forwarding-a-received-message) is a new message. On Apache RocketMQ, it inherits its earlier state: a transactional one is lost, a new timer is ignored, and its retry names the wrong topic.',
    observed: {
      'java forwardTransactional: received': {
        checkout: 'a',
        apache: 'nothing',
        '0.6.0': 'nothing',
      },
      'java forwardTimer: with a new delay': {
        checkout: 'delayed',
        apache: 'at once',
        '0.6.0': 'at once',
      },
      'java forwardDelayed: unchanged': {
        checkout: 'at once',
        apache: 'delayed',
        '0.6.0': 'delayed',
      },
      'java parkRetry: topic of each attempt': {
        checkout: 'parking, parking',
        apache: 'parking, orders',
        '0.6.0': 'parking, orders',
      },
    },
  },
  {
    title: 'Spelling of used options',
    reason:
      'To forward a message correctly, the broker must distinguish a used option from an equal new one, so it changes the spelling on delivery. Getters return the same values, and SQL92 matches both spellings. An application that compares the text must parse it instead.',
    observed: {
      'java delayProperties: DELAY': { checkout: '+1', apache: '1', '0.6.0': '1' },
      'java retryProperties: DELAY': { checkout: '+3', apache: '3', '0.6.0': '3' },
      'java timerProperties: TIMER_DELAY_SEC': { checkout: '+3', apache: '3', '0.6.0': '3' },
      'java transactionProperties: TRAN_MSG': { checkout: 'TRUE', apache: 'true', '0.6.0': 'true' },
      "java sqlOnOptions: DELAY = '+1'": {
        checkout: 'level',
        apache: 'nothing',
        '0.6.0': 'nothing',
      },
      "java sqlOnOptions: TRAN_MSG = 'TRUE'": {
        checkout: 'transactional',
        apache: 'nothing',
        '0.6.0': 'nothing',
      },
    },
  },
  {
    title: 'Retries of dead letters',
    reason:
      'When a Go [consumer of dead letters](../guide/sending.md#consuming-dead-letters) fails on Apache RocketMQ, it finds no handler for the retry. Apogee redelivers it, and gives every client the original topic in an additional property.',
    observed: {
      'go failDeadLetter: deliveries': { checkout: '2', apache: '1', '0.6.0': '1' },
      'java redriveDeadLetter: DLQ_ORIGIN_TOPIC of the retry': {
        checkout: 'orders',
        apache: 'null',
        '0.6.0': 'null',
      },
    },
  },
  {
    title: 'Properties of a retry',
    reason:
      'A retry records its original queue, so that an [offset reset](../operating/offset-resets.md) can include it. It has no `WAIT` property, because the broker always waits until a retry is stored.',
    observed: {
      'java retryProperties: ORIGIN_QUEUE': { checkout: 'present', apache: 'absent' },
      'java retryProperties: WAIT': { checkout: 'absent', apache: 'present', '0.6.0': 'present' },
    },
  },
  {
    title: 'Properties of a batch',
    reason:
      'Each message inherits the [properties of its batch](../guide/sending.md#properties-of-a-batch), as on Apache RocketMQ 4.8 and 4.9. Version 5.5.0 acknowledges the send and drops them.',
    observed: {
      'java batchProperties: property of each message': {
        checkout: 'shared, own',
        apache: 'null, own',
        '0.6.0': 'null, own',
        '0.7.0': 'null, own',
      },
    },
  },
  {
    title: 'Delivery times that Apache RocketMQ ignores',
    reason:
      'To prevent early delivery, Apogee honors the delivery time of `ons-client`, and refuses a batch that contains a timer. See [send options](../guide/sending.md#options).',
    observed: {
      'java deliveryTimes: __STARTDELIVERTIME in an hour': {
        checkout: 'pending',
        apache: 'delivered',
        '0.6.0': 'delivered',
      },
      'java batchOptions: TIMER_DELAY_SEC': { checkout: 'error 13', apache: 'a, b' },
    },
  },
  {
    title: 'Lite topic messages with other options',
    reason:
      'Apogee [refuses these sends](../guide/sending.md#options), because their messages would not reach the subscribers of the lite topic.',
    observed: {
      'java liteOptions: with a delay': {
        checkout: 'error 13',
        apache: 'SEND_OK',
        '0.6.0': 'SEND_OK',
      },
      'java liteOptions: in a batch': {
        checkout: 'error 13',
        apache: 'SEND_OK',
        '0.6.0': 'SEND_OK',
      },
    },
  },
  {
    title: 'Starting timestamps in a new topic',
    reason:
      'Apache RocketMQ ignores a [starting timestamp](../guide/starting-position.md) while a queue is new, and delivers messages that the application has excluded.',
    observed: {
      'java startAtTimestamp: received': {
        checkout: 'new',
        apache: 'old, new',
        '0.6.0': 'old, new',
      },
      'go startAtTimestamp: received': { checkout: 'new', apache: 'old, new', '0.6.0': 'old, new' },
      'java lagMonitor: received': { checkout: 'new', apache: 'old, new', '0.6.0': 'old, new' },
      'java popFromTimestamp: earlier messages': {
        checkout: 'nothing',
        apache: 'old1, old2',
        '0.6.0': 'old1, old2',
      },
    },
  },
  {
    title: 'An offset beyond the end of a queue',
    reason:
      'This occurs after a topic is recreated or a store is restored. Apogee moves the consumer back, so that it skips no message.',
    observed: {
      'java pullStatuses: beyond the end': {
        checkout: 'OFFSET_ILLEGAL, next 0 of 3',
        apache: 'OFFSET_ILLEGAL, next 3 of 3',
      },
    },
  },
  {
    title: 'Invalid filters',
    reason:
      'Apogee refuses a pull with an [invalid filter](../guide/filters.md#invalid-filters). Apache RocketMQ skips all messages, or delivers them unfiltered.',
    observed: {
      'java invalidSql: amount = = 1': { checkout: 'error 23', apache: 'a, b, c, d' },
      'java invalidSql: amount = 9;': { checkout: 'error 23', apache: 'a, b, c, d' },
      "java invalidSql: region LIKE 'e%'": {
        checkout: 'error 23',
        apache: 'nothing',
        '0.6.0': 'nothing',
      },
      "java tagExpressions: ' || '": {
        checkout: 'error 23',
        apache: 'nothing',
        '0.6.0': 'nothing',
      },
    },
  },
  {
    title: 'Ordered sends while a master is stopped',
    reason:
      "Apogee's NameServer remembers the queues of a stopped master, so a new Node.js producer does not [reorder a key's messages](../guide/ordered.md#broker-failures-and-scaling) by moving them.",
    observed: {
      'node orderedSendToStoppedMaster: key b afterward': {
        checkout: 'RMQ_QUEUE_UNAVAILABLE',
        apache: 'broker-b',
      },
    },
  },
  {
    title: "A Go application's own gzip",
    reason: '0.8.0 converted such a body, so the application could not decompress it.',
    observed: { 'go ownCompression: arrives unchanged': { checkout: 'true', '0.8.0': 'false' } },
  },
  {
    title: 'Sending a received message back',
    reason:
      'In 0.7.0, a delayed message that was sent to its own topic lost its delay level, and the retry of a dead letter lost its original topic. Both could cause a loop.',
    observed: {
      'java checkAgainLater: deliveries': {
        checkout: 'delayed, delayed',
        '0.7.0': 'at once, at once',
      },
      'java redriveDeadLetter: RETRY_TOPIC of the retry': {
        checkout: 'orders',
        '0.7.0': '%DLQ%billing',
      },
      'java redriveDeadLetter: messages in the original topic': { checkout: '2', '0.7.0': '1' },
    },
  },
  {
    title: 'The offset of a new group',
    reason:
      '0.7.0 reported no offset in a new queue, which pull consumers could not start from. The broker cannot distinguish them from a recent Java lite pull consumer with assigned queues, which therefore [ignores its timestamp](../guide/starting-position.md#limits) in a new queue.',
    observed: {
      'java pullFromStoredOffset: offset of a new group': { checkout: '0', '0.7.0': '-1' },
      'java pullFromStoredOffset: received': { checkout: 'a, b', '0.7.0': 'client error' },
      'java lagMonitor: offset of a new group': { checkout: '0', '0.7.0': '-1' },
      'java litePull: offset of a new group': { checkout: '0', '0.7.0': '-1' },
      'java litePullFromTimestamp: received': { checkout: 'old, new', '0.7.0': 'new' },
    },
  },
  {
    title: 'SQL92 filters',
    reason:
      '0.7.0 did not match the original spelling of a used option, and refused a condition with trailing text.',
    observed: {
      "java sqlOnOptions: DELAY = '1'": { checkout: 'level', '0.7.0': 'nothing' },
      "java sqlOnOptions: TRAN_MSG = 'true'": { checkout: 'transactional', '0.7.0': 'nothing' },
      "java sqlOnOptions: TIMER_DELAY_SEC IN ('3')": { checkout: 'timer', '0.7.0': 'nothing' },
      "java invalidSql: amount = 9 region = 'us'": { checkout: 'a', '0.7.0': 'error 23' },
    },
  },
  {
    title: 'Send options without effect',
    reason:
      '0.7.0 refused these [options](../guide/sending.md#options), and applied the longest of several delays.',
    observed: {
      'java batchOptions: DELAY': { checkout: 'a, b', '0.7.0': 'error 13' },
      'java batchOptions: __STARTDELIVERTIME': { checkout: 'a, b', '0.7.0': 'error 13' },
      'java batchOptions: TRAN_MSG': { checkout: 'a, b', '0.7.0': 'error 13' },
      'java batchOptions: _SYS_MSG_PRIORITY_': { checkout: 'a, b', '0.7.0': 'error 13' },
      'java unusualOptions: a __STARTDELIVERTIME that is not a number': {
        checkout: 'delivered',
        '0.7.0': 'error 13',
      },
      'java unusualOptions: a priority and a sharding key': {
        checkout: 'delivered',
        '0.7.0': 'error 13',
      },
      'java unusualOptions: INNER_MULTI_DISPATCH': { checkout: 'delivered', '0.7.0': 'error 13' },
      'java deliveryTimes: level 1 and a delay of an hour': {
        checkout: 'delivered',
        '0.7.0': 'pending',
      },
    },
  },
  {
    title: 'Properties of a timer message',
    reason: 'Earlier releases removed these properties on delivery.',
    observed: {
      'java timerProperties: REAL_TOPIC': { checkout: 'orders', '0.6.0': 'null', '0.7.0': 'null' },
      'java timerProperties: REAL_QID': {
        checkout: 'present',
        '0.6.0': 'absent',
        '0.7.0': 'absent',
      },
    },
  },
  {
    title: 'TLS options of the Node.js client',
    reason: 'Earlier clients also rejected unknown options that do not affect security.',
    observed: {
      'node unknownOptions: tls.keepAlive': {
        checkout: 'accepted',
        '0.6.0': 'RMQ_INVALID_ARGUMENT',
        '0.7.0': 'RMQ_INVALID_ARGUMENT',
      },
    },
  },
]
