import type { Random } from '@apogee/env'

const ID = /^[0-9a-f]{24}$/

/** Whether a value from a file or from another server has the form of a store id or a replica set id. */
export function isIdentityId(value: unknown): value is string {
  return typeof value === 'string' && ID.test(value)
}

/**
 * The durable identity of a store, in config/identity.json. Names and addresses come from the configuration, and another
 * broker can have them tomorrow. These ids stay with the data: a backup has them too, and an empty volume gets new ones.
 */
export class StoreIdentity {
  /** Called on every change, because the file must then be written. */
  onChange: () => void = () => {}
  private readonly random: Random
  private store = ''
  private replicaSet: string | null = null

  constructor(random: Random) {
    this.random = random
  }

  /** Tells this store from all others, also from its replicas. It is empty until `open` has run. */
  get storeId(): string {
    return this.store
  }

  /**
   * The same on all stores whose logs are copies of each other: a master and its slaves, or a Raft group. Null while the
   * store has neither founded a replica set nor joined one.
   */
  get replicaSetId(): string | null {
    return this.replicaSet
  }

  load(storeId: string, replicaSetId: string | null): void {
    this.store = storeId
    this.replicaSet = replicaSetId
  }

  /** Gives an id to a store that has none, because it is new or was written by an earlier version. */
  open(): void {
    if (this.store !== '') return
    this.store = this.newId()
    this.onChange()
  }

  /** Founds a replica set, unless the store belongs to one. */
  found(): void {
    if (this.replicaSet === null) this.join(this.newId())
  }

  /** Joins the replica set of another broker. The caller has proved that one of the two logs is a prefix of the other. */
  join(replicaSetId: string): void {
    if (replicaSetId === this.replicaSet) return
    this.replicaSet = replicaSetId
    this.onChange()
  }

  /** Returns an id that no other store or replica set has. */
  newId(): string {
    const part = (): string => this.random.below(0x1000000).toString(16).padStart(6, '0')
    return part() + part() + part() + part()
  }
}
