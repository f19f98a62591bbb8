import { crc32, inflateSync } from 'node:zlib'
import { type Decoded, Malformed, readInt32, runSteps, type Steps, writeInt32 } from '@apogee/base'
import { VersionGate } from '../code/version.ts'
import { decodeBodySteps, encodeBodySteps } from './body-steps.ts'
import { type BodyCodec, decodeBody, encodeBody, list, mapOf, record, text } from './codec.ts'
import { deflateSteps } from './deflate-steps.ts'
import { TopicQueueMappingDetail, TopicQueueMappingInfo } from './queue-mapping.ts'
import {
  DataVersion,
  decodeTopicConfigText,
  encodeTopicConfigText,
  TopicConfig,
} from './topic-config.ts'

/** Part of REGISTER_BROKER (103). Since 5.0 also the answer to GET_ALL_TOPIC_CONFIG (21). */
export interface TopicConfigAndMappingSerializeWrapper {
  topicConfigTable: Map<string, TopicConfig>
  dataVersion: DataVersion
  topicQueueMappingInfoMap: Map<string, TopicQueueMappingInfo>
  topicQueueMappingDetailMap: Map<string, TopicQueueMappingDetail>
  mappingDataVersion: DataVersion
}
export const TopicConfigAndMappingSerializeWrapper: BodyCodec<TopicConfigAndMappingSerializeWrapper> =
  record<TopicConfigAndMappingSerializeWrapper>({
    topicConfigTable: mapOf(TopicConfig),
    dataVersion: DataVersion,
    topicQueueMappingInfoMap: mapOf(TopicQueueMappingInfo),
    topicQueueMappingDetailMap: mapOf(TopicQueueMappingDetail),
    mappingDataVersion: DataVersion,
  })

/** REGISTER_BROKER (103). */
export interface RegisterBrokerBody {
  topicConfigSerializeWrapper: TopicConfigAndMappingSerializeWrapper
  filterServerList: string[]
}
export const RegisterBrokerBody: BodyCodec<RegisterBrokerBody> = record<RegisterBrokerBody>({
  topicConfigSerializeWrapper: TopicConfigAndMappingSerializeWrapper,
  filterServerList: list(text()),
})

/**
 * Apogee only, in REGISTER_BROKER: the body has only some of the broker's topics. The value lists topics that the broker
 * has deleted, separated by semicolons. A NameServer that knows the field returns it to a QUERY_DATA_VERSION that has it.
 */
export const PARTIAL_REGISTRATION = 'partial'
/**
 * Apogee only, in the response: a text that changes whenever the NameServer may have lost topics of this broker name, or
 * TOPICS_IGNORED if it takes the topics from another broker of that name.
 */
export const ROUTE_STATE = 'routeState'
export const TOPICS_IGNORED = 'ignored'

/** Small buffers that are joined in one step. */
const PARTS_MAX = 1000

const FilterServers: BodyCodec<string[]> = list(text())

/**
 * Returns the `bodyCrc32` of a registration, computed over the body in the form in which it is sent. The receiver skips
 * the check when the value is 0.
 */
export function registerBodyCrc32(body: Uint8Array): number {
  return crc32(body) & 0x7fffffff
}

/**
 * Encodes a registration as JSON, or in this form, which is then compressed with zlib:
 *
 *   | size i32 | DataVersion JSON | topic count i32 | { size i32 | topic text }… |
 *   | size i32 | filter servers JSON | mapping count i32 | { size i32 | mapping JSON }… |
 */
export function encodeRegisterBrokerBody(body: RegisterBrokerBody, compressed: boolean): Buffer {
  return runSteps(encodeRegisterBrokerSteps(body, compressed))
}

export function* encodeRegisterBrokerSteps(
  body: RegisterBrokerBody,
  compressed: boolean,
): Steps<Buffer> {
  if (!compressed) return yield* encodeBodySteps(RegisterBrokerBody, body)
  const wrapper = body.topicConfigSerializeWrapper
  const joined: Buffer[] = []
  const parts: Buffer[] = []
  addSized(parts, encodeBody(DataVersion, wrapper.dataVersion))
  addInt(parts, wrapper.topicConfigTable.size)
  for (const topic of wrapper.topicConfigTable.values()) {
    addSized(parts, Buffer.from(encodeTopicConfigText(topic)))
    if (parts.length >= PARTS_MAX) joined.push(Buffer.concat(parts.splice(0)))
    yield
  }
  addSized(parts, encodeBody(FilterServers, body.filterServerList))
  addInt(parts, wrapper.topicQueueMappingInfoMap.size)
  for (const mapping of wrapper.topicQueueMappingInfoMap.values()) {
    addSized(parts, encodeBody(TopicQueueMappingInfo, mapping))
  }
  return yield* deflateSteps(Buffer.concat([...joined, ...parts]))
}

function addInt(parts: Buffer[], value: number): void {
  const bytes = Buffer.allocUnsafe(4)
  writeInt32(bytes, 0, value)
  parts.push(bytes)
}

function addSized(parts: Buffer[], bytes: Buffer): void {
  addInt(parts, bytes.length)
  parts.push(bytes)
}

/**
 * Number of JSON values that an uncompressed registration has for one topic: 18 keys and values, with some room for
 * attributes.
 */
const VALUES_PER_TOPIC = 24
/**
 * A topic takes some 150 bytes. A body with more values per byte than this is not a registration and would only cost
 * time.
 */
const BYTES_PER_VALUE = 8
/** Most JSON values in each small part: the data version, the list of filter servers, a single mapping. */
const PART_VALUES_MAX = 10_000

export interface RegisterBrokerLimits {
  /** Most bytes of a compressed body after decompression. Default 16 MiB. */
  readonly inflatedMax?: number
  /** Most topics of one broker. Default 100,000. */
  readonly topicsMax?: number
}

/**
 * Decodes a registration. `brokerVersion` is the version in the broker's frame. Errors: BODY_COMPRESSION_INVALID,
 * BODY_TOO_LARGE (larger than the limit after decompression, or too many topics), BODY_INVALID, TOPIC_CONFIG_INVALID, and
 * those of `decodeBody`.
 */
export function decodeRegisterBrokerBody(
  bytes: Uint8Array,
  compressed: boolean,
  brokerVersion: number,
  limits: RegisterBrokerLimits = {},
): Decoded<RegisterBrokerBody> {
  return runSteps(decodeRegisterBrokerSteps(bytes, compressed, brokerVersion, limits))
}

export function* decodeRegisterBrokerSteps(
  bytes: Uint8Array,
  compressed: boolean,
  brokerVersion: number,
  limits: RegisterBrokerLimits = {},
): Steps<Decoded<RegisterBrokerBody>> {
  const topicsMax = limits.topicsMax ?? 100_000
  if (!compressed) {
    const dense = PART_VALUES_MAX + Math.floor(bytes.length / BYTES_PER_VALUE)
    const valuesMax = Math.min(topicsMax * VALUES_PER_TOPIC, dense)
    return yield* decodeBodySteps(RegisterBrokerBody, bytes, { valuesMax })
  }
  const inflated = inflate(bytes, limits.inflatedMax ?? 16 * 1024 * 1024)
  if (inflated instanceof Malformed) return inflated
  return yield* new Reader(inflated, topicsMax).read(brokerVersion)
}

function inflate(bytes: Uint8Array, outputMax: number): Decoded<Buffer> {
  try {
    return inflateSync(bytes, { maxOutputLength: outputMax })
  } catch (error) {
    const code = (error as { code?: string }).code ?? ''
    return code === 'ERR_BUFFER_TOO_LARGE'
      ? new Malformed('BODY_TOO_LARGE', `exceeds ${outputMax} bytes when decompressed`)
      : new Malformed('BODY_COMPRESSION_INVALID', code)
  }
}

/** Reads the decompressed form. Checks every size against the number of bytes left. */
class Reader {
  private readonly bytes: Buffer
  private readonly topicsMax: number
  private at = 0

  constructor(bytes: Buffer, topicsMax: number) {
    this.bytes = bytes
    this.topicsMax = topicsMax
  }

  *read(brokerVersion: number): Steps<Decoded<RegisterBrokerBody>> {
    const dataVersion = this.part(DataVersion)
    if (dataVersion instanceof Malformed) return dataVersion
    const topicConfigTable = yield* this.topics()
    if (topicConfigTable instanceof Malformed) return topicConfigTable
    const filterServerList = this.part(FilterServers)
    if (filterServerList instanceof Malformed) return filterServerList
    const mapped = brokerVersion >= VersionGate.REGISTER_QUEUE_MAPPINGS
    const topicQueueMappingInfoMap = mapped ? yield* this.mappings() : new Map()
    if (topicQueueMappingInfoMap instanceof Malformed) return topicQueueMappingInfoMap
    return {
      topicConfigSerializeWrapper: {
        topicConfigTable,
        dataVersion,
        topicQueueMappingInfoMap,
        topicQueueMappingDetailMap: new Map(),
        mappingDataVersion: { stateVersion: 0, timestamp: 0, counter: 0 },
      },
      filterServerList,
    }
  }

  private *topics(): Steps<Decoded<Map<string, TopicConfig>>> {
    const table = new Map<string, TopicConfig>()
    const count = this.int()
    if (count > this.topicsMax) return this.tooMany(count)
    for (let i = 0; i < count; i++) {
      const bytes = this.sized()
      if (bytes === null) return this.cut()
      const topic = decodeTopicConfigText(bytes.toString())
      if (topic instanceof Malformed) return topic
      table.set(topic.topicName, topic)
      yield
    }
    return count < 0 ? this.cut() : table
  }

  private *mappings(): Steps<Decoded<Map<string, TopicQueueMappingInfo>>> {
    const map = new Map<string, TopicQueueMappingInfo>()
    const count = this.int()
    if (count > this.topicsMax) return this.tooMany(count)
    for (let i = 0; i < count; i++) {
      const mapping = this.part(TopicQueueMappingInfo)
      if (mapping instanceof Malformed) return mapping
      map.set(mapping.topic, mapping)
      yield
    }
    return count < 0 ? this.cut() : map
  }

  private part<T>(codec: BodyCodec<T>): Decoded<T> {
    const bytes = this.sized()
    return bytes === null ? this.cut() : decodeBody(codec, bytes, { valuesMax: PART_VALUES_MAX })
  }

  private tooMany(count: number): Malformed {
    return new Malformed('BODY_TOO_LARGE', `${count} topics exceed the limit of ${this.topicsMax}`)
  }

  /** Reads an int32; returns −1 when fewer than four bytes are left. */
  private int(): number {
    if (this.at + 4 > this.bytes.length) return -1
    this.at += 4
    return readInt32(this.bytes, this.at - 4)
  }

  private sized(): Buffer | null {
    const size = this.int()
    if (size < 0 || size > this.bytes.length - this.at) return null
    this.at += size
    return this.bytes.subarray(this.at - size, this.at)
  }

  private cut(): Malformed {
    return new Malformed('BODY_INVALID', `registration is truncated at byte ${this.at}`)
  }
}
