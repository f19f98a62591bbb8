/** The keys of access control that only a broker has. */
export const aclKeys = {
  aclEnable: {
    type: 'bool',
    default: false,
    protects: true,
    help: 'Turns on authenticationEnabled and authorizationEnabled, and reads users from the files of ACL 1.0.',
  },
  migrateAuthFromV1Enabled: {
    type: 'bool',
    default: false,
    help: 'At each start, the accounts in the files of ACL 1.0 are copied into the users of the cluster, unless the cluster has or has had a user of that name.',
  },
} as const
