import type { Detector, PlantedBug } from './planted-bug.ts'

const ISOLATION: Detector = {
  file: 'sim/access/isolation.test.ts',
  name: 'a user gets no byte of a foreign topic and changes nothing foreign, whatever it asks',
  error: /got a foreign message|got a message of the user/,
}

/** Planted bugs that remove an access control check. A test must detect each, usually sim/access/isolation.test.ts. */
export const ACCESS_BUGS: readonly PlantedBug[] = [
  {
    name: 'stored-topic-unchecked',
    test: ISOLATION,
    what: 'a request that names a message by its offset needs no right to the topic of that message',
    file: 'packages/broker/src/rights/stored-rights.ts',
    find: "caller.refusal('Topic', realTopicOf(message), actions)",
    replace: 'null',
  },
  {
    name: 'checks-to-any-producer',
    test: ISOLATION,
    what: 'every member of a producer group gets the half messages of that group',
    file: 'packages/broker/src/clients/producer-manager.ts',
    find: "caller.may('Topic', topic, Action.Pub)",
    replace: 'true',
  },
  {
    name: 'proxy-hides-its-caller',
    test: ISOLATION,
    what: 'the proxy passes a call on with its own rights',
    file: 'packages/proxy/src/access/guarded-call.ts',
    find: 'this.sender = isNamed ?',
    replace: 'this.sender = false ?',
  },
  {
    name: 'white-lists-behind-a-proxy',
    test: {
      file: 'packages/access/src/request-guard.test.ts',
      name: 'the white lists of ACL 1.0 do not apply to the clients of a proxy',
    },
    what: "the white lists of ACL 1.0 exempt a proxy's clients",
    file: 'packages/access/src/request-guard.ts',
    find: '!this.alwaysEnforced && this.namedHost === null',
    replace: '!this.alwaysEnforced',
  },
]
