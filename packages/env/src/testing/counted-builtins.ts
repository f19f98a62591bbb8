// Replaces built-in functions with ones that report their work in steps. One step is about one visit to an entry of a
// collection. An indexed loop that calls no built-in function is not counted.

import { SimDisk } from '../sim/disk.ts'
import { DiskEngine } from '../sim/disk-engine.ts'
import { DiskState } from '../sim/disk-state.ts'
import { Inode } from '../sim/inode.ts'
import { SimSocket } from '../sim/socket.ts'

export interface StepCounter {
  add(steps: number): void
  /** Runs code of the simulator, which stands for work of the kernel or of another thread. */
  uncounted<T>(work: () => T): T
}

type Method = (this: unknown, ...args: unknown[]) => unknown
type Cost = (result: unknown, self: unknown, args: unknown[]) => number

/** Characters that are encoded or decoded, or array elements that are copied or compared, in one step. */
const BULK_PER_STEP = 16
const SYSTEM_CALL_STEPS = 50
const ITERATORS = [new Map().keys(), new Set().keys(), [].keys()].map(Reflect.getPrototypeOf)
const { apply } = Reflect

function lengthOf(value: unknown): number {
  return typeof value === 'string' || Array.isArray(value) ? value.length : 0
}

const one: Cost = () => 1
const eachOfResult: Cost = (result) => lengthOf(result)
const bulkResult: Cost = (result) => lengthOf(result) / BULK_PER_STEP
const bulkSelf: Cost = (_, self) => lengthOf(self) / BULK_PER_STEP
const bulkText: Cost = (_, __, args) => lengthOf(args[0]) / BULK_PER_STEP

const COSTS: readonly [owner: object, names: string, cost: Cost][] = [
  ...ITERATORS.map((iterator): [object, string, Cost] => [iterator!, 'next', one]),
  [Map.prototype, 'get set has delete', one],
  [Set.prototype, 'add has delete', one],
  [Array.prototype, 'push', one],
  [Array.prototype, 'slice concat flat join', bulkResult],
  [Array.prototype, 'indexOf includes splice', bulkSelf],
  [Object, 'keys values entries', eachOfResult],
  [JSON, 'stringify', bulkResult],
  [JSON, 'parse', bulkText],
  [Buffer, 'from byteLength', bulkText],
  [Buffer.prototype, 'write utf8Write latin1Write', bulkText],
  [Buffer.prototype, 'utf8Slice latin1Slice toString', bulkResult],
]

const WITH_CALLBACK: readonly [owner: object, names: string][] = [
  [Map.prototype, 'forEach'],
  [Set.prototype, 'forEach'],
  [Array.prototype, 'forEach map flatMap filter some every reduce'],
  [Array.prototype, 'find findIndex findLast findLastIndex sort toSorted'],
]

const SIMULATED: readonly [owner: object, names: string, cost: Cost][] = [
  [SimSocket.prototype, 'write destroy', () => SYSTEM_CALL_STEPS],
  [SimDisk.prototype, 'open exists stat makeFolder rename remove', () => SYSTEM_CALL_STEPS],
  [SimDisk.prototype, 'list', (result) => SYSTEM_CALL_STEPS + lengthOf(result)],
  [DiskEngine.prototype, 'offLoop', () => 0],
  [DiskState.prototype, 'syncFolder', () => 0],
  [Inode.prototype, 'read write setSize startSync synced', () => 0],
]

/** Returns the function that restores the originals. */
export function countBuiltins(counter: StepCounter): () => void {
  const originals: [object, string, Method][] = []
  const replace = (owner: object, names: string, wrap: (original: Method) => Method): void => {
    for (const name of names.split(' ')) {
      const original = Reflect.get(owner, name) as Method
      originals.push([owner, name, original])
      Reflect.set(owner, name, wrap(original))
    }
  }
  for (const [owner, names, cost] of COSTS) {
    replace(owner, names, (original) => withCost(original, cost, counter))
  }
  for (const [owner, names] of WITH_CALLBACK) {
    replace(owner, names, (original) => withCountedCallback(original, counter))
  }
  for (const [owner, names, cost] of SIMULATED) {
    replace(owner, names, (original) => withCost(uncounted(original, counter), cost, counter))
  }
  return () => {
    for (const [owner, name, original] of originals) Reflect.set(owner, name, original)
  }
}

// The wrappers must not iterate or spread, because that would call them again.

function withCost(original: Method, cost: Cost, counter: StepCounter): Method {
  return function (...args) {
    const result = apply(original, this, args)
    counter.add(cost(result, this, args))
    return result
  }
}

function withCountedCallback(original: Method, counter: StepCounter): Method {
  return function (...args) {
    if (typeof args[0] === 'function') args[0] = withCost(args[0] as Method, one, counter)
    // A sort without a comparison function.
    else counter.add(lengthOf(this) * Math.log2(lengthOf(this) + 1))
    return apply(original, this, args)
  }
}

function uncounted(original: Method, counter: StepCounter): Method {
  return function (...args) {
    return counter.uncounted(() => apply(original, this, args))
  }
}
