// The machines of the brokers: each has a network namespace with a limited link, and a limited volume.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { type Place, SwitchedNetwork } from '../../e2e/faults/network/switched-network.ts'
import { LimitedVolume } from './limited-volume.ts'
import { system, type Teardown } from './teardown.ts'

const SUBNET = 185
/** The link's queue is first in, first out, and drops what would wait longer. */
const QUEUE_MS = 20
const BURST_SECONDS = 0.002
const BURST_BYTES_MIN = 16 * 1024

export class Machine {
  readonly address: string
  /** The prefix that runs a command on this machine. */
  readonly command: readonly string[]
  readonly storeDir: string
  readonly volume: LimitedVolume
  private readonly namespace: string

  constructor(place: Place, volume: LimitedVolume) {
    this.address = place.address
    this.command = [...volume.command, ...place.command]
    this.storeDir = join(volume.path, 'store')
    this.volume = volume
    this.namespace = place.name
  }

  /** Limits what the machine sends. Null removes the limit. */
  setLink(mbit: number | null): void {
    const qdisc = ['-n', this.namespace, 'qdisc', 'replace', 'dev', 'eth0', 'root']
    if (mbit === null) {
      system('tc', ...qdisc, 'pfifo')
      return
    }
    const burst = Math.max(BURST_BYTES_MIN, Math.round(((mbit * 1e6) / 8) * BURST_SECONDS))
    system(
      'tc',
      ...qdisc,
      ...`tbf rate ${mbit}mbit burst ${burst} latency ${QUEUE_MS}ms`.split(' '),
    )
  }
}

export interface Machines {
  /** The address at which the machines reach the clients and the NameServer. */
  hostAddress: string
  machines: readonly Machine[]
}

/** The network has a fixed name and replaces an existing one, so the caller must exclude concurrent runs. */
export async function createMachines(
  folder: string,
  count: number,
  teardown: Teardown,
): Promise<Machines> {
  teardown.defer(() => rmSync(folder, { recursive: true, force: true }))
  const { bridge, downBridge, hostAddress, places } = await SwitchedNetwork.create(
    'apogee-bench',
    SUBNET,
    count,
  )
  teardown.defer(() => system('ip', 'link', 'delete', bridge))
  teardown.defer(() => system('ip', 'link', 'delete', downBridge))
  for (const [index, { name }] of places.entries()) {
    teardown.defer(() => system('ip', 'netns', 'delete', name))
    teardown.defer(() => system('ip', 'link', 'delete', `${bridge}p${index}`))
  }
  const machines = places.map(
    (place, index) =>
      new Machine(place, new LimitedVolume(join(folder, `volume-${index}`), teardown)),
  )
  return { hostAddress, machines }
}
