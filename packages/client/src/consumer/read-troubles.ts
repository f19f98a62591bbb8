import { isRetryTopic, withoutNamespace } from '@apogee/protocol'
import type { RocketMQError } from '../api/errors.ts'
import type { MessageQueue } from '../api/message.ts'
import { queueKey } from '../core/queue-key.ts'
import type { Client } from '../remote/contract.ts'

/**
 * Reports to `mq.status()` what this consumer cannot read. Each cause is reported once, and again if reading has worked
 * in between.
 */
export class ReadTroubles {
  private readonly client: Client
  private readonly group: string
  /** Maps a topic, or the key of a queue, to the cause that was reported last. */
  private readonly told = new Map<string, { topic: string; cause: string }>()
  /** The refusals of this consumer's last heartbeats, by the address of the broker. */
  private readonly refusals = new Map<string, RocketMQError>()

  constructor(client: Client, group: string) {
    this.client = client
    this.group = group
  }

  /** Why the access control of a connected broker refuses this consumer; null when none does. */
  get refusal(): RocketMQError | null {
    for (const [address, error] of this.refusals) {
      if (Number.isFinite(this.client.remote.connectedSinceMs(address))) return error
      this.refusals.delete(address)
    }
    return null
  }

  /** Takes a broker's answer to a heartbeat. Returns true when the broker accepts a consumer that it has refused before. */
  heartbeatAnswered(
    address: string,
    refusal: RocketMQError | null,
    topics: readonly string[],
  ): boolean {
    const { client, group } = this
    if (refusal === null) {
      if (!this.refusals.delete(address)) return false
      client.log.info({ event: 'consumer_admitted', group, address })
      for (const topic of topics) this.mended(topic, null)
      return true
    }
    const isNew = this.refusals.get(address)?.message !== refusal.message
    this.refusals.set(address, refusal)
    if (!isNew) return false
    client.log.error({ event: 'consumer_refused', group, err: refusal })
    for (const topic of topics) if (!isRetryTopic(topic)) this.failed(topic, null, refusal)
    return false
  }

  /** Reports a failure. `queue` is null when it is not known which queues of the topic belong to this member. */
  failed(topic: string, queue: MessageQueue | null, error: RocketMQError): void {
    const key = queue === null ? topic : queueKey(queue)
    const cause = `${error.code} ${error.responseCode}`
    if (this.told.get(key)?.cause === cause) return
    this.told.set(key, { topic, cause })
    const { namespace, status } = this.client
    const group = withoutNamespace(namespace, this.group)
    const name = withoutNamespace(namespace, topic)
    status.emit({ type: 'read-failed', group, topic: name, queue, error })
  }

  /** Forgets the failures of topics that are no longer subscribed. */
  retain(isSubscribed: (topic: string) => boolean): void {
    for (const [key, { topic }] of this.told) if (!isSubscribed(topic)) this.told.delete(key)
  }

  mended(topic: string, queue: MessageQueue | null): void {
    if (this.told.size > 0) this.told.delete(queue === null ? topic : queueKey(queue))
  }
}
