/** Apache's settings for fetching the list of NameServers. Together they are equivalent to a URL in namesrvAddr. */
export const addressServerKeys = {
  fetchNamesrvAddrByAddressServer: {
    type: 'bool',
    default: false,
    help: 'If namesrvAddr is empty, fetches the list of NameServers from http://rmqAddressServerDomain/rocketmq/rmqAddressServerSubGroup.',
  },
  rmqAddressServerDomain: {
    type: 'string',
    default: '',
    apache: 'a host of a third party',
    why: 'The address server decides where the broker registers and from which servers it accepts users.',
    help: 'Host or host:port of the address server; the default port is 8080. If unset, -Drocketmq.namesrv.domain in JAVA_OPT or JAVA_OPT_EXT is used.',
  },
  rmqAddressServerSubGroup: {
    type: 'string',
    default: 'nsaddr',
    help: "Last segment of the address server's URL. If unset, -Drocketmq.namesrv.domain.subgroup in JAVA_OPT or JAVA_OPT_EXT is used.",
  },
  fetchNamesrvAddrInterval: {
    type: 'long',
    default: 10_000,
    min: 100,
    max: 86_400_000,
    unit: 'ms',
    help: 'Interval between requests to the address server, also for a URL in namesrvAddr.',
  },
} as const
