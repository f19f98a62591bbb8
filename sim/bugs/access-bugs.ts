import type { PlantedBug } from './planted-bug.ts'

/** Missing checks of access control that sim/access/isolation.test.ts must find. */
export const ACCESS_BUGS: readonly Omit<PlantedBug, 'seed' | 'shape'>[] = [
  {
    name: 'stored-topic-unchecked',
    what: 'a request that names a message by its offset needs no right to the topic of that message',
    file: 'packages/broker/src/rights/stored-rights.ts',
    find: "caller.refusal('Topic', real ?? topic, actions)",
    replace: 'null',
  },
  {
    name: 'checks-to-any-producer',
    what: 'every member of a producer group gets the half messages of that group',
    file: 'packages/broker/src/clients/producer-manager.ts',
    find: "caller.may('Topic', topic, Action.Pub)",
    replace: 'true',
  },
  {
    name: 'proxy-hides-its-caller',
    what: 'the proxy passes a call on with its own rights',
    file: 'packages/proxy/src/access/guarded-call.ts',
    find: 'this.sender = isNamed ?',
    replace: 'this.sender = false ?',
  },
]
