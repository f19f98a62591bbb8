/** The keys of access control that only a broker has. */
export const aclKeys = {
  aclEnable: {
    type: 'bool',
    default: false,
    protects: true,
    help: 'Turns on authenticationEnabled and authorizationEnabled, and reads users from the files of ACL 1.0: aclFile, and every .yml or .yaml file below conf/acl of rocketmqHome. Changes of the files count within seconds.',
  },
  rocketmqHome: {
    type: 'string',
    form: 'folder',
    default: '',
    help: 'The files of ACL 1.0 are below this folder. Without the key it is -Drocketmq.home.dir in JAVA_OPT or JAVA_OPT_EXT, else ROCKETMQ_HOME, else the folder that has the conf folder with broker.conf, else the working folder.',
  },
  aclFile: {
    type: 'string',
    form: 'path',
    default: '',
    own: true,
    why: "Apache's broker takes the path from the Java property rocketmq.acl.plain.file, which Apogee reads from JAVA_OPT and JAVA_OPT_EXT.",
    help: 'The main file of ACL 1.0. A relative path begins at rocketmqHome. Without the key it is conf/plain_acl.yml.',
  },
  aclWhiteListsSkipAuthentication: {
    type: 'bool',
    default: false,
    own: true,
    why: 'An address is no proof of who sends a request, so the white lists count only when somebody has said so.',
    help: 'Requests of the remoting protocol from the addresses in globalWhiteRemoteAddresses and whiteRemoteAddress of ACL 1.0 are served without a signature and without rights: everybody there can read, write and administer the broker, except for its users and rules.',
  },
  migrateAuthFromV1Enabled: {
    type: 'bool',
    default: false,
    help: 'At each start, the accounts in the files of ACL 1.0 are copied into the users of the cluster, unless the cluster has or has had a user of that name.',
  },
} as const
