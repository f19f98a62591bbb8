// The variants that Apache's servers accept and Apogee refuses or handles differently. The compatibility page lists them.

export interface Difference {
  /** The titles of the affected variants, keyed by sample. */
  readonly variants: Readonly<Record<string, readonly string[]>>
  readonly request: string
  /** The harmful behavior of Apache's servers, which Apogee prevents. */
  readonly apache: string
  readonly apogee: string
}

const SUBSCRIPTION = 'body.consumerDataSet.subscriptionDataSet'

function empty(prefix: string, ...names: string[]): string[] {
  return names.map((name) => `empty ${prefix}${name}`)
}

function missing(prefix: string, ...names: string[]): string[] {
  return names.flatMap((name) => [`no ${prefix}${name}`, `empty ${prefix}${name}`])
}

const GROUP_SETTINGS = ['consumeEnable', 'retryQueueNums', 'retryMaxTimes']

export const DIFFERENCES: readonly Difference[] = [
  {
    variants: { SEND_BATCH_MESSAGE: missing('', 'm') },
    request: 'A batch lacks its `batch` flag.',
    apache: 'Stores the encoded batch as one unreadable message.',
    apogee: 'Stores its messages.',
  },
  {
    variants: {
      HEART_BEAT: [
        ...missing(`${SUBSCRIPTION}.`, 'codeSet'),
        `no ${SUBSCRIPTION}.subString`,
        `empty ${SUBSCRIPTION}.subVersion`,
      ],
    },
    request: 'A subscription lacks its tag hashes or its expression, or has an empty version.',
    apache: 'Delivers no messages.',
    apogee: 'Filters by the expression, or otherwise by the tags.',
  },
  {
    variants: {
      ACK_MESSAGE: ['no consumerGroup'],
      CHANGE_MESSAGE_INVISIBLETIME: missing('', 'consumerGroup'),
      LITE_SUBSCRIPTION_CTL: missing('body.subscriptionSet.', 'group', 'topic'),
    },
    request:
      'An acknowledgment, invisible time change or lite subscription lacks its group or topic.',
    apache: 'Reports success, but the message is redelivered or the subscription has no effect.',
    apogee: 'Refuses it.',
  },
  {
    variants: {
      QUERY_CONSUMER_OFFSET: ['no consumerGroup'],
      GET_MAX_OFFSET: ['empty topic'],
      GET_MIN_OFFSET: ['empty topic'],
      GET_EARLIEST_MSG_STORETIME: ['empty topic'],
      SEARCH_OFFSET_BY_TIMESTAMP: ['empty topic'],
    },
    request: 'A query of a position lacks its group or topic.',
    apache:
      'Returns the position of an empty queue, from which a consumer would repeat everything.',
    apogee: 'Refuses it.',
  },
  {
    variants: {
      QUERY_CONSUME_TIME_SPAN: ['no group'],
      INVOKE_BROKER_TO_GET_CONSUMER_STATUS: ['no topic'],
      QUERY_CORRECTION_OFFSET: ['no compareGroup'],
      GET_TOPICS_BY_CLUSTER: ['no cluster'],
      GET_BROKER_MEMBER_GROUP: ['no brokerName', 'no clusterName'],
    },
    request: 'Another query lacks the name of its subject.',
    apache: 'Reports on a subject named `null`, which hides the mistake.',
    apogee: 'Refuses it.',
  },
  {
    variants: {
      CLONE_GROUP_OFFSET: ['no srcGroup', 'no destGroup'],
      PUT_KV_CONFIG: ['no value'],
      DELETE_KV_CONFIG: ['no namespace', 'no key'],
      WIPE_WRITE_PERM_OF_BROKER: ['no brokerName'],
      ADD_WRITE_PERM_OF_BROKER: ['no brokerName'],
      DELETE_TOPIC_IN_NAMESRV: ['no topic'],
      REGISTER_TOPIC_IN_NAMESRV: ['no topic'],
    },
    request: 'An administrative change lacks its target or value.',
    apache: 'Reports success without making the change, or erases the value.',
    apogee: 'Refuses it.',
  },
  {
    variants: { CLONE_GROUP_OFFSET: missing('', 'topic') },
    request: 'A clone of a group names no topic.',
    apache: 'Reports success, but copies nothing.',
    apogee: 'Copies the offsets of all topics.',
  },
  {
    variants: {
      UPDATE_AND_CREATE_TOPIC_LIST: empty(
        'body.topicConfigList.',
        'readQueueNums',
        'writeQueueNums',
        'perm',
        'topicFilterType',
      ),
      UPDATE_AND_CREATE_SUBSCRIPTIONGROUP: empty('body.', ...GROUP_SETTINGS),
      UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST: empty('body.groupConfigList.', ...GROUP_SETTINGS),
    },
    request: 'A setting of a topic or group is an empty string in JSON.',
    apache: 'Stores 0, false or null, which can disable the topic, the group or its retries.',
    apogee: 'Uses the default.',
  },
  {
    variants: {
      REGISTER_BROKER: ['no brokerName', 'no clusterName', 'no brokerAddr'],
      UNREGISTER_BROKER: ['no brokerName', 'no clusterName', 'no brokerAddr'],
    },
    request: 'A broker registers or unregisters without its name, cluster or address.',
    apache: 'Reports success, and leaves missing, unusable or stale routes.',
    apogee: 'Refuses it.',
  },
  {
    variants: { QUERY_DATA_VERSION: ['empty clusterName'] },
    request: 'A broker checks its registration with an empty cluster name.',
    apache: 'Does not recognize it, and requests a full registration.',
    apogee: 'Recognizes it by its name and address.',
  },
]
