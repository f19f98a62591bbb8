// A network for several programs: a switch on this machine, and a namespace for each program. The cable between any two
// of them can be cut in one or both directions. This needs root.
import { mustRun } from '../../harness/processes.ts'

const TIMEOUT_MS = 10_000
const FIRST_HOST = 11
/** By default, a bridge uses the MAC address of one of its ports, and changes it when that port is unplugged. */
const BRIDGE_MAC = '02:00:00:00:00:01'
const CABLE_TABLE = 'table ip cable {\nchain in {\ntype filter hook input priority 0;\n}\n}'

/** The address of a program, and the words to put before its command. */
export interface Place {
  readonly name: string
  readonly address: string
  readonly command: readonly string[]
}

export class SwitchedNetwork {
  /** Address of this machine, as the programs see it. */
  readonly hostAddress: string
  readonly places: readonly Place[]
  /** Name of the switch. The names of its ports begin with it. */
  readonly bridge: string
  /** A bridge that is down, for unplugged ports. A port without a bridge would deliver its frames to this machine. */
  readonly downBridge: string

  private constructor(name: string, subnet: number, size: number) {
    this.hostAddress = `10.214.${subnet}.1`
    this.bridge = `aps${subnet}`
    this.downBridge = `${this.bridge}down`
    this.places = Array.from({ length: size }, (_, index) => {
      const place = `${name}-${index}`
      const address = `10.214.${subnet}.${FIRST_HOST + index}`
      return { name: place, address, command: ['ip', 'netns', 'exec', place] }
    })
  }

  /** Creates the network. `subnet` (0 to 255) must not be used by another one. */
  static async create(name: string, subnet: number, size: number): Promise<SwitchedNetwork> {
    const made = new SwitchedNetwork(name, subnet, size)
    await made.dispose()
    try {
      await run('ip', 'link', 'add', made.downBridge, 'type', 'bridge')
      await run('ip', 'link', 'add', made.bridge, 'address', BRIDGE_MAC, 'type', 'bridge')
      await run('ip', 'addr', 'add', `${made.hostAddress}/24`, 'dev', made.bridge)
      await run('ip', 'link', 'set', made.bridge, 'up')
      for (const index of made.places.keys()) await made.connect(index)
    } catch (error) {
      await made.dispose()
      throw error
    }
    return made
  }

  /** Drops all packets from one place to another. Several cuts can exist at the same time, until `mend` ends them. */
  async cut(from: Place, to: Place): Promise<void> {
    await run(...to.command, 'nft', CABLE_TABLE)
    await run(...to.command, 'nft', `add rule ip cable in ip saddr ${from.address} drop`)
  }

  /** Refuses connections from one place to a port of another, and resets the open ones, until `mend`. */
  async refuse(from: Place, to: Place, port: number): Promise<void> {
    const rule = `ip saddr ${from.address} tcp dport ${port} reject with tcp reset`
    await run(...to.command, 'nft', CABLE_TABLE)
    await run(...to.command, 'nft', `add rule ip cable in ${rule}`)
  }

  /** Gives a place an address in a second network, which this machine cannot reach. Returns the address. */
  async addSecondAddress({ address, command }: Place): Promise<string> {
    const second = address.replace('10.214.', '10.215.')
    await run(...command, 'ip', 'addr', 'add', `${second}/24`, 'dev', 'eth0')
    return second
  }

  /** Disconnects a place from the switch, or connects it again. */
  async setPlugged(place: Place, isPlugged: boolean): Promise<void> {
    const port = `${this.bridge}p${this.places.indexOf(place)}`
    await run('ip', 'link', 'set', port, 'master', isPlugged ? this.bridge : this.downBridge)
  }

  /** Ends all cuts. */
  async mend(): Promise<void> {
    for (const { command } of this.places) {
      // A table can be deleted only when it exists, so create it before.
      await run(...command, 'nft', 'table ip cable {\n}\ndelete table ip cable')
    }
  }

  async dispose(): Promise<void> {
    // Delete the links before the namespaces. A deleted namespace removes its cable itself, at an unknown time.
    const links = await run('ip', '-brief', 'link')
    const names = links.split('\n').flatMap((line) => line.match(/^([^@\s]+)/)?.[1] ?? [])
    for (const link of names.filter((one) => one.startsWith(this.bridge))) {
      await run('ip', 'link', 'delete', link)
    }
    const known = (await run('ip', 'netns', 'list')).split('\n').map((line) => line.split(' ')[0])
    for (const { name } of this.places) {
      if (known.includes(name)) await run('ip', 'netns', 'delete', name)
    }
  }

  private async connect(index: number): Promise<void> {
    const { address, command, name } = this.places[index]!
    const [outer, inner] = [`${this.bridge}p${index}`, 'eth0']
    await run('ip', 'netns', 'add', name)
    await run('ip', 'link', 'add', outer, 'type', 'veth', 'peer', 'name', inner, 'netns', name)
    await run('ip', 'link', 'set', outer, 'master', this.bridge, 'up')
    await run(...command, 'ip', 'addr', 'add', `${address}/24`, 'dev', inner)
    await run(...command, 'ip', 'link', 'set', inner, 'up')
    await run(...command, 'ip', 'link', 'set', 'lo', 'up')
  }
}

/** Runs a command in the network namespace of a place, and returns its output. */
export function runAt(place: Place, ...words: readonly string[]): Promise<string> {
  return run(...place.command, ...words)
}

function run(...[command, ...args]: readonly string[]): Promise<string> {
  return mustRun({ command: command!, args, timeoutMs: TIMEOUT_MS })
}
