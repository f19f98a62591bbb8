// Recoveries in a group whose client never pauses. A condition such as "has the current commit" never holds there.
import { Prng } from '@apogee/base'
import { demand } from '@apogee/base/testing/breach'
import { RaftWorld, type WorldOptions } from './raft-world.ts'
import type { SimRaftNode } from './sim-node.ts'

/** Ten election timeouts. */
const RECOVERY_MS = 1500
/** About half of what the window of a distant node carries. */
const WRITE_EVERY_MS = 3
const WARM_UP_MS = 100
/** A node at this distance acknowledges each entry after a near one has committed the next. */
const DISTANCE_MS = 8

interface Scene {
  readonly world: RaftWorld
  readonly leader: SimRaftNode
  /** A data member that does not lead. */
  readonly follower: SimRaftNode
  /** The witness, if the group has one. */
  readonly third: SimRaftNode
}

/** Begins a recovery. Returns a function that tells whether it has finished. */
type Recovery = (scene: Scene) => () => boolean

function replace(node: SimRaftNode, world: RaftWorld): () => boolean {
  node.replaceDisk()
  for (const other of world.nodes) other.disconnected(node.id)
  node.boot()
  return () => !node.core!.isDoubtful
}

function changeTo(nodes: readonly SimRaftNode[], { leader, world }: Scene): () => boolean {
  leader.reconfigure(Object.fromEntries(nodes.map(({ id }) => [id, `${id}:1`])))
  return () => {
    const core = world.serving?.core
    if (!core?.isMembershipCommitted || core.members.goal !== undefined) return false
    return nodes.every(({ core: own, id }) => core.members.voters.includes(id) && !own!.isDoubtful)
  }
}

const RECOVERIES: Readonly<Record<string, Recovery>> = {
  'replacing the third member': ({ third, world }) => replace(third, world),
  'reseeding a data member': ({ follower, leader, world }) => {
    leader.retain(leader.core!.commit)
    return replace(follower, world)
  },
  'adding a member': (scene) => changeTo(scene.world.nodes, scene),
  'removing the leader': (scene) => {
    const others = scene.world.nodes.filter((node) => node !== scene.leader)
    scene.follower.distanceMs = DISTANCE_MS
    return changeTo(others, scene)
  },
  'adding the third member again': (scene) => {
    const { follower, leader, third, world } = scene
    const isRemoved = changeTo([leader, follower], scene)
    writeUntil(world, isRemoved, 'removing the third member')
    replace(third, world)
    return changeTo([leader, follower, third], scene)
  },
  'handing over to a distant member': ({ follower, world }) => {
    follower.distanceMs = DISTANCE_MS
    writeFor(world, 2 * WARM_UP_MS)
    for (const { core } of world.nodes) core!.prefer([follower.id])
    return () => world.serving === follower
  },
}

function writeFor(world: RaftWorld, ms: number): void {
  const endMs = world.nowMs + ms
  writeUntil(world, () => world.nowMs >= endMs, 'the warm-up')
}

function writeUntil(world: RaftWorld, isDone: () => boolean, what: string): void {
  const endMs = world.nowMs + RECOVERY_MS
  while (!isDone()) {
    demand(world.nowMs < endMs, `${what} does not finish while writes continue`)
    world.propose()
    world.pass(WRITE_EVERY_MS)
  }
}

/** Runs one recovery in a group of three, and returns its name. Throws a Breach if it takes too long. */
export function runRecovery(
  seed: number,
  hasWitness: boolean,
  note: WorldOptions['note'] = null,
): string {
  const witnessId = hasWitness ? 'n2' : null
  const options = { seed, size: 3, witnessId, preferredLeaders: [], sabotage: {}, note }
  const world = new RaftWorld(options)
  // A constant delay keeps the messages in order, as a connection does.
  world.delayMs = 1
  world.greet()
  world.passUntilServing(10 * RECOVERY_MS)
  writeFor(world, WARM_UP_MS + new Prng(seed).below(WARM_UP_MS))
  const leader = world.serving!
  const [follower, third] = world.nodes.filter((node) => node !== leader)
  const all = Object.entries(RECOVERIES)
  const [name, begin] = all[seed % all.length]!
  writeUntil(world, begin({ world, leader, follower: follower!, third: third! }), name)
  return name
}
