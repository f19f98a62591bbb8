import { addTraits, headerTraits, NAME_TRAITS, nameTraits } from './header-rules.ts'
import { decodeHuffman } from './huffman.ts'
import { STATIC_HEADERS } from './static-headers.ts'

// A header block of HPACK (RFC 7541) is a list of these, told apart by their first bits:
//
//   1xxxxxxx   index: a header of the tables
//   01xxxxxx   index or 0, [name], value: a header that is added to the dynamic table
//   0000xxxx   index or 0, [name], value: a header that is not added
//   0001xxxx   the same, and nobody may ever add it
//   001xxxxx   size: the new limit of the dynamic table
//
// The static table has the indexes from 1, and the dynamic table goes on from there, its latest header first.

/** The limit of a dynamic table, unless the settings say something else; ours do not. */
export const TABLE_BYTES_MAX = 4096
/** Counted for each header in addition to its name and value. */
const HEADER_OVERHEAD = 32
const STATIC_COUNT = STATIC_HEADERS.length
const STATIC_TRAITS = STATIC_HEADERS.map(([name, value]) => headerTraits(nameTraits(name), value))

const NO_BYTES = Buffer.alloc(0)

/** Headers of one request: names and values by turns. */
export type HeaderList = string[]

/** Decodes the header blocks of one connection, in their order. */
export class HeaderDecoder {
  /** The traits of all headers of the latest block. See header-rules.ts. */
  blockTraits = 0
  private readonly listBytesMax: number
  /** The dynamic table, the oldest header first. */
  private readonly names: string[] = []
  private readonly values: string[] = []
  private readonly tableTraits: number[] = []
  private tableBytes = 0
  private tableBytesMax = TABLE_BYTES_MAX
  private bytes: Buffer = NO_BYTES
  private at = 0
  private end = 0
  private failed = false
  private name = ''
  private value = ''
  private traits = 0

  /** `listBytesMax` limits the headers of one request, also those that a few bytes take from the table. */
  constructor(listBytesMax: number) {
    this.listBytesMax = listBytesMax
  }

  /**
   * Adds the headers of a block to `headers`, as far as they are within the limit. After a malformed block, no other one of
   * this connection can be decoded.
   */
  decode(bytes: Buffer, headers: HeaderList): 'complete' | 'cut' | 'malformed' {
    this.bytes = bytes
    this.at = 0
    this.end = bytes.length
    this.blockTraits = 0
    let listBytes = 0
    while (this.at < this.end && !this.failed) {
      if (!this.readHeader()) continue
      this.blockTraits = addTraits(this.blockTraits, this.traits)
      listBytes += this.name.length + this.value.length + HEADER_OVERHEAD
      if (listBytes <= this.listBytesMax) headers.push(this.name, this.value)
    }
    this.bytes = NO_BYTES
    if (this.failed) return 'malformed'
    return listBytes > this.listBytesMax ? 'cut' : 'complete'
  }

  /** Reads one item into `name` and `value`. Returns false when it is no header. */
  private readHeader(): boolean {
    const first = this.bytes[this.at]!
    if (first >= 0x80) {
      this.loadIndexed(this.integer(7))
      return true
    }
    if (first >= 0x40) {
      this.readLiteral(6)
      this.add()
      return true
    }
    if (first < 0x20) {
      this.readLiteral(4)
      return true
    }
    const limit = this.integer(5)
    // The size may change only before the first header of a block.
    if (limit > TABLE_BYTES_MAX || this.blockTraits !== 0) this.failed = true
    this.tableBytesMax = limit
    this.evict()
    return false
  }

  private readLiteral(prefixBits: number): void {
    const index = this.integer(prefixBits)
    if (index === 0) {
      this.name = this.text()
      this.traits = nameTraits(this.name)
    } else this.loadIndexed(index)
    this.value = this.text()
    this.traits = headerTraits(this.traits & NAME_TRAITS, this.value)
  }

  private loadIndexed(index: number): void {
    const known = index <= STATIC_COUNT ? STATIC_HEADERS[index - 1] : undefined
    const place = this.names.length - (index - STATIC_COUNT)
    if (known !== undefined) {
      this.name = known[0]
      this.value = known[1]
      this.traits = STATIC_TRAITS[index - 1]!
    } else if (index > STATIC_COUNT && place >= 0) {
      this.name = this.names[place]!
      this.value = this.values[place]!
      this.traits = this.tableTraits[place]!
    } else this.failed = true
  }

  private add(): void {
    this.names.push(this.name)
    this.values.push(this.value)
    this.tableTraits.push(this.traits)
    this.tableBytes += this.name.length + this.value.length + HEADER_OVERHEAD
    this.evict()
  }

  private evict(): void {
    while (this.tableBytes > this.tableBytesMax) {
      const size = this.names.shift()!.length + this.values.shift()!.length
      this.tableTraits.shift()
      this.tableBytes -= size + HEADER_OVERHEAD
    }
  }

  /** Reads a number that begins in the last `prefixBits` of a byte and goes on in further bytes, the lowest bits first. */
  private integer(prefixBits: number): number {
    const full = (1 << prefixBits) - 1
    let value = this.at < this.end ? this.bytes[this.at]! & full : full
    this.at++
    if (value < full) return value
    for (let shift = 0; shift <= 21; shift += 7) {
      if (this.at >= this.end) break
      const byte = this.bytes[this.at++]!
      value += (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
    this.failed = true
    return 0
  }

  private text(): string {
    const isHuffman = (this.bytes[this.at] ?? 0) >= 0x80
    const length = this.integer(7)
    const start = this.at
    if (this.failed || length > this.end - start) {
      this.failed = true
      return ''
    }
    this.at += length
    if (!isHuffman) return this.bytes.toString('latin1', start, this.at)
    const text = decodeHuffman(this.bytes, start, this.at)
    if (text === null) this.failed = true
    return text ?? ''
  }
}
