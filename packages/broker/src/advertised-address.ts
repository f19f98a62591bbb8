import type { Net } from '@apogee/env'
import type { ProxyAddresses } from '@apogee/protocol'
import { addressBytes, formatAddress, type Host } from '@apogee/protocol'
import { hostAndPort, isLoopbackHost } from '@apogee/remoting'
import { type BrokerMachine, storeAddress } from './broker-options.ts'
import type { BrokerConfig } from './config/broker-config.ts'
import { ADDRESS_KEYS } from './config/identity-keys.ts'
import type { BrokerAddresses } from './name-servers/registration.ts'

/** How many of its earlier addresses a broker remembers. */
const FORMER_MAX = 8

/**
 * The address under which clients and other servers know this broker. It may differ from the one that the broker listens
 * on, and may change while the broker runs. Services therefore read it here at each use.
 */
export class AdvertisedAddress {
  /** The main port in use, also when listenPort is 0. */
  listenPort = 0
  /** host:port for clients and other servers. */
  brokerAddr = ''
  /** The addresses of the proxy that runs in this broker's process. */
  proxy: ProxyAddresses = { grpcAddress: null, remotingAddress: null }
  /** Address and port as records and message ids contain them: 8 or 20 bytes. A change overwrites these bytes. */
  readonly storeHostBytes: Uint8Array
  /** The same as text. A change updates this object. */
  readonly storeHost: { -readonly [Key in keyof Host]: Host[Key] } = { address: '', port: 0 }
  /** Called after a change of one of the advertised addresses, with the `brokerAddr` before it. */
  onChange: (formerAddr: string) => void = () => {}
  /** Called after each change of `storeHostBytes`. */
  onStoreHost: () => void = () => {}
  private readonly config: BrokerConfig
  private readonly net: Pick<Net, 'lookup'>
  private former: string[] = []

  constructor(config: BrokerConfig, net: Pick<Net, 'lookup'>, machine: BrokerMachine) {
    this.config = config
    this.net = net
    const address = storeAddress(config.values, machine)
    this.storeHostBytes = new Uint8Array(address.length + 4)
    this.storeHostBytes.set(address)
    config.onChange((keys) => {
      if (keys.some((key) => ADDRESS_KEYS.includes(key))) this.follow(keys.includes('brokerIP1'))
    })
  }

  get port(): number {
    return this.config.values.advertisedPort || this.listenPort
  }

  /** Address and port for the field `bornHost` of records that the broker makes itself. */
  get bornHost(): { address: Uint8Array; port: number } {
    return { address: this.storeHostBytes.slice(0, -4), port: this.port }
  }

  /** Takes the main port, which is known before the store opens. */
  listensOn(port: number): void {
    this.listenPort = port
    this.brokerAddr = hostAndPort(this.config.values.brokerIP1, this.port)
    this.writeStoreHost(null)
  }

  /** Returns the addresses for registrations, which follow later changes. `haPort` is the port for slaves. */
  registered(haPort: number): BrokerAddresses {
    const { values } = this.config
    const current = (): string => this.brokerAddr
    return {
      get brokerAddr() {
        return current()
      },
      haServerAddr: hostAndPort(values.brokerIP2, haPort),
      listenPort: this.listenPort,
    }
  }

  /** Whether this broker advertises the address, inside or outside. */
  isOwn(address: string): boolean {
    return address === this.brokerAddr || address === this.config.values.externalAddress
  }

  /** Whether this broker advertises the address or did so before a change, which a NameServer may not have heard of. */
  hasBeenOwn(address: string): boolean {
    return this.isOwn(address) || this.former.includes(address)
  }

  private follow(isNewHost: boolean): void {
    const formerAddr = this.brokerAddr
    this.listensOn(this.listenPort)
    if (formerAddr !== this.brokerAddr)
      this.former = [...this.former, formerAddr].slice(-FORMER_MAX)
    if (isNewHost) this.followHost(this.config.values.brokerIP1)
    this.onChange(formerAddr)
  }

  /** Message ids keep their address while a name is being resolved, and when it has no IPv4 address here. */
  private followHost(host: string): void {
    const bytes = addressBytes(host) ?? (isLoopbackHost(host) ? addressBytes('127.0.0.1') : null)
    if (bytes !== null) return this.writeStoreHost(bytes)
    this.net.lookup(host, (_error, found) => {
      const ipv4 = found.find((one) => !one.includes(':'))
      if (ipv4 !== undefined && host === this.config.values.brokerIP1) {
        this.writeStoreHost(addressBytes(ipv4))
      }
    })
  }

  /** An address of the other IP version waits for a restart, because it would change the size of records in flight. */
  private writeStoreHost(address: Uint8Array | null): void {
    const bytes = this.storeHostBytes
    const length = bytes.length - 4
    if (address?.length === length) bytes.set(address)
    new DataView(bytes.buffer).setInt32(length, this.port)
    this.storeHost.address = formatAddress(bytes, 0, length)
    this.storeHost.port = this.port
    this.onStoreHost()
  }
}
