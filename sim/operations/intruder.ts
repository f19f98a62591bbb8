import { Breach } from '@apogee/base/testing/breach'
import { Broker, BrokerConfig, type BrokerConfigValues } from '@apogee/broker'
import { SimHost } from '@apogee/env/sim'
import type { BrokerProcess } from '../broker-process.ts'
import type { Cluster } from '../cluster.ts'
import { GROUPS, TOPIC } from '../names.ts'

const TWIN_ADDRESS = '10.0.0.50'

/** A broker with an empty store that does not belong to the cluster. It must get nothing that is meant for another one. */
export class Intruder {
  private readonly host: SimHost
  private readonly broker: Broker
  private readonly isTwin: boolean

  private constructor(cluster: Cluster, address: string, values: Partial<BrokerConfigValues>) {
    this.isTwin = address === TWIN_ADDRESS
    this.host = new SimHost(cluster.world, address, {})
    const log = cluster.trace.logger(this.isTwin ? 'twin' : 'stranger')
    const config = BrokerConfig.of({ ...values, bindAddress: address, dLegerWitnesses: '' })
    this.broker = new Broker(config, { env: this.host.boot(), log })
    this.broker
      .start()
      .catch((error: Error) =>
        log.info({ event: 'not_started', error }, 'The broker did not start'),
      )
  }

  /** Starts a broker with a copy of the configuration of one that runs. */
  static twinOf(cluster: Cluster, { values }: BrokerProcess): Intruder {
    return new Intruder(cluster, TWIN_ADDRESS, values)
  }

  /** Starts the master of another name, or of the same name in another cluster, at the address of a broker that is down. */
  static atAddressOf(cluster: Cluster, node: BrokerProcess, isSameName: boolean): Intruder {
    const { dLegerSelfId: id, enableDLegerCommitLog: isRaft } = node.values
    const names = isSameName
      ? { brokerClusterName: 'other', namesrvAddr: '' }
      : { brokerName: 'other' }
    const role = isRaft ? { dLegerPeers: `${id}-${cluster.group[id!]}` } : { brokerId: 0 }
    return new Intruder(cluster, node.address, {
      ...node.values,
      ...names,
      ...role,
      brokerRole: 'ASYNC_MASTER',
      // Clients with an old route come here, too. They must be refused, so that all that is stored here came from brokers.
      autoCreateTopicEnable: false,
      autoCreateSubscriptionGroup: false,
    })
  }

  /** Kills the broker. Throws a Breach when it has taken another broker's place. */
  end(): void {
    const { services } = this.broker
    const known = Object.values<string>(GROUPS)
    const groups = [...(services?.groups.all() ?? [])].filter((one) =>
      known.includes(one.groupName),
    )
    // A twin of a slave or of a follower may copy the log. It must not serve as the master.
    const isMaster = services?.config.values.brokerId === 0
    const hasMessages = isMaster && services.store.topics().includes(TOPIC)
    this.host.kill()
    if (hasMessages)
      throw new Breach('a broker with an empty store has taken the messages of another')
    if (!this.isTwin && groups.length > 0)
      throw new Breach('a foreign broker was told of our groups')
  }
}
