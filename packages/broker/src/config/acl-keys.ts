/** The keys of access control that only a broker has. */
export const aclKeys = {
  aclEnable: {
    type: 'bool',
    default: false,
    help: 'Turns on authenticationEnabled and authorizationEnabled, and reads users from the files of ACL 1.0.',
  },
  startWithoutAccessControl: {
    type: 'bool',
    default: false,
    own: true,
    why: 'Earlier versions had no access control, and needed this key in order to start with a configuration that asks for it.',
    help: 'The broker checks nobody, although aclEnable, authenticationEnabled or authorizationEnabled is true: everybody who reaches it can read, write and administer it.',
  },
} as const
