import type { Prng } from '@apogee/base'
import { demand } from '@apogee/base/testing/breach'
import type { Net, Socket } from '@apogee/env'
import type { SimWorld } from '@apogee/env/sim'
import { ATTACK_NAMES, type AttackTarget, attackBytes } from './attacks.ts'
import { HA_PORT, MASTER_ADDRESS } from './history-options.ts'

/** An address inside the network that may connect to the master, and one outside. Neither is a slave's. */
export const INSIDE = '10.0.0.200'
export const OUTSIDE = '10.9.0.9'
const ALLOWED = '10.0.0.'
/** An attacker that receives more bytes has received something other than a WELCOME and a refusal. */
const HEARD_MAX = 400
/** The magic of a record: no answer to an attacker may contain it. */
const RECORD_MAGIC = Buffer.from('daa320a7', 'hex')

/** The bytes that an attacker sends on one connection, in pieces with pauses of `pauseMs` between them. */
interface Attack {
  name: string
  pieces: readonly Uint8Array[]
  pauseMs: number
}

/** Peers that are no slaves, on simulated machines. Whatever they send, they must hear nothing of the master's log. */
export class Attackers {
  /** Connections that are not closed. */
  open = 0
  private readonly world: SimWorld
  private readonly nets = new Map<string, Net>()
  private readonly sockets = new Set<Socket>()
  private breach: string | null = null

  constructor(world: SimWorld) {
    this.world = world
  }

  /** Opens a connection from `address` to the master, and sends the attack's bytes on it. */
  attack(address: string, attack: Attack): void {
    const { name } = attack
    const heardMax = address.startsWith(ALLOWED) ? HEARD_MAX : 0
    const options = { host: MASTER_ADDRESS, port: HA_PORT, timeoutMs: 50 }
    const socket = this.netOf(address).connect(options)
    this.open++
    this.sockets.add(socket)
    let heard = 0
    socket.events = {
      connected: () => this.send(socket, attack, 0),
      data: (bytes) => {
        heard += bytes.length
        if (heard > heardMax) this.breach ??= `${name}: ${heard} bytes are heard at ${address}`
        if (bytes.includes(RECORD_MAGIC)) this.breach ??= `${name}: the log is heard`
      },
      drained() {},
      closed: () => {
        this.open--
        this.sockets.delete(socket)
      },
    }
  }

  leave(): void {
    for (const socket of this.sockets) socket.destroy()
  }

  check(): void {
    demand(this.breach === null, 'an attacker', this.breach)
  }

  private netOf(address: string): Net {
    const net = this.nets.get(address) ?? this.world.network.host(address)
    this.nets.set(address, net)
    return net
  }

  private send(socket: Socket, attack: Attack, index: number): void {
    const piece = attack.pieces[index]
    if (piece === undefined || !this.sockets.has(socket)) return
    socket.write(piece)
    if (index + 1 === attack.pieces.length) return
    this.world.clock.after(attack.pauseMs, () => this.send(socket, attack, index + 1))
  }
}

/** Names of the simulated master. */
const MASTER = { clusterName: 'cluster', brokerName: 'broker' }

/** Draws an attack, which sends its bytes at once, or one after the other and slowly. */
export function drawAttack(prng: Prng, target: Omit<AttackTarget, keyof typeof MASTER>): Attack {
  const name = ATTACK_NAMES[prng.below(ATTACK_NAMES.length)]!
  const whole = attackBytes(name, prng, { ...MASTER, ...target })
  if (!prng.chance(0.2)) return { name, pieces: whole.length === 0 ? [] : [whole], pauseMs: 0 }
  const pieces = Array.from(whole.subarray(0, 200), (byte) => Uint8Array.of(byte))
  return { name: `${name}, slowly`, pieces, pauseMs: 1 + prng.below(20) }
}
