// CRC-32 in WebAssembly with SIMD, because the zlib of Node.js does not use the processor's carry-less multiplication.
//
// x^300 + x^155 + x^117 + x^89 + 1 is a multiple of the CRC's polynomial, also with x^8 in place of x. So a byte can be
// removed from the front of a message without changing the CRC, by XORing it into the four bytes that lie DISTANCES behind
// it. That works on 16 bytes at a time, and leaves about 300 bytes for the tables.
//
//   memory:  | 16 tables of 256 × 4 bytes | the rest | REACH_BYTES of zeros | folded bytes | copied input | workspace |
import { copyBytes } from '@apogee/base'
import { type Code, i32, local, loopWhile, moduleOf, v128, when } from './wasm-code.ts'

const DISTANCES = [145, 183, 211, 300]
const VECTOR_BYTES = 16
const WORD_BYTES = 4
/** The longest distance, rounded up to whole vectors. */
const REACH_BYTES = 304
const TABLE_BYTES = 256 * 4
const CHUNK_BYTES = 16 << 10
/** The default size limit of a pull response, and the trailer of its last record. */
const WORKSPACE_BYTES = (256 << 10) + 20
const REST = VECTOR_BYTES * TABLE_BYTES
const REST_BYTES = REACH_BYTES + VECTOR_BYTES
const ZEROS = REST + REST_BYTES
const INPUT = ZEROS + REACH_BYTES + CHUNK_BYTES
const WORKSPACE = INPUT + CHUNK_BYTES
/** The last vector of an input can extend beyond it. */
const MEMORY_BYTES = WORKSPACE + WORKSPACE_BYTES + VECTOR_BYTES
/** The function's three parameters, and its variables. */
const [AT, LIMIT, CRC, END, START, SHIFT, WORD] = [0, 1, 2, 3, 4, 5, 6]

/** The part of the WebAssembly API that is used here. It is missing under `--jitless`. */
interface Engine {
  Module: new (bytes: Uint8Array) => object
  Instance: new (
    module: object,
  ) => {
    exports: {
      memory: { buffer: ArrayBuffer }
      run: (at: number, end: number, crc: number) => number
    }
  }
}

declare const WebAssembly: Engine

/** Has the contract of `rangeCrc`. */
export type RangeCrc = (buffer: Uint8Array, start: number, end: number, before: number) => number

export interface CrcKernel {
  readonly crc: RangeCrc
  /** Bytes in this buffer need not be copied for `crc`. */
  readonly workspace: Buffer
}

/** `tables` are the 16 tables for slicing. Returns null if this process cannot run WebAssembly with SIMD. */
export function loadCrcKernel(tables: Int32Array): CrcKernel | null {
  let exports: InstanceType<Engine['Instance']>['exports']
  try {
    const { Instance, Module } = WebAssembly
    exports = new Instance(new Module(moduleOf(kernel(), 3, 4, MEMORY_BYTES))).exports
  } catch {
    // There is no engine, no SIMD, or too little address space. The caller uses zlib.
    return null
  }
  const { memory, run } = exports
  const words = new DataView(memory.buffer)
  for (let i = 0; i < tables.length; i++) words.setInt32(i * 4, tables[i]!, true)
  const bytes = Buffer.from(memory.buffer)
  const workspace = bytes.subarray(WORKSPACE, WORKSPACE + WORKSPACE_BYTES)
  const rangeCrc: RangeCrc = (buffer, start, end, before) => {
    let crc = ~before
    for (let at = start; at < end; at += CHUNK_BYTES) {
      const size = Math.min(CHUNK_BYTES, end - at)
      const from = buffer === workspace ? WORKSPACE + at : INPUT
      if (from === INPUT) copyBytes(bytes, INPUT, buffer, at, at + size)
      crc = run(from, from + size, crc)
    }
    return ~crc
  }
  return { crc: rangeCrc, workspace }
}

/** Adds the bytes from AT to LIMIT to CRC, and leaves them unchanged. */
function kernel(): Code {
  const [limit, at, crc] = [local.get(LIMIT), local.get(AT), local.get(CRC)]
  const wholeVectorsBefore = (end: Code): Code =>
    i32.add(at, i32.and(i32.sub(end, at), i32.const(-VECTOR_BYTES)))
  const byteStep = i32.xor(
    i32.shrU(crc, i32.const(8)),
    lookUp(0, i32.xor(crc, i32.load8(at, 0)), 0),
  )
  return [
    local.set(END, wholeVectorsBefore(i32.sub(limit, i32.const(REACH_BYTES)))),
    when(i32.ltS(at, local.get(END)), fold()),
    local.set(END, wholeVectorsBefore(limit)),
    loopTo(END, VECTOR_BYTES, sliceStep(VECTOR_BYTES)),
    local.set(END, i32.sub(limit, i32.const(WORD_BYTES - 1))),
    loopTo(END, WORD_BYTES, sliceStep(WORD_BYTES)),
    loopTo(LIMIT, 1, local.set(CRC, byteStep)),
    crc,
  ]
}

/** Folds the input before END into a copy of the rest, and makes that copy the input. */
function fold(): Code {
  const [at, start] = [local.get(AT), local.get(START)]
  /** The address of the folded byte that lies REACH_BYTES before AT. */
  const behind = i32.add(at, local.get(SHIFT))
  const sumAt = (position: number, distances: readonly number[]): Code =>
    distances.reduce(
      (sum, distance) => v128.xor(sum, v128.load(behind, REACH_BYTES + position - distance)),
      v128.load(at, position),
    )
  const rest = Array.from({ length: REST_BYTES / VECTOR_BYTES }, (_, index) => {
    const position = index * VECTOR_BYTES
    const reaching = DISTANCES.filter((distance) => distance > position)
    return v128.store(i32.const(REST), position, sumAt(position, reaching))
  })
  // The current CRC is XORed into the first four bytes.
  const toggleCrc = i32.store(start, 0, i32.xor(i32.load(start, 0), local.get(CRC)))
  return [
    local.set(START, at),
    local.set(SHIFT, i32.sub(i32.const(ZEROS), at)),
    toggleCrc,
    loopTo(END, VECTOR_BYTES, v128.store(behind, REACH_BYTES, sumAt(0, DISTANCES))),
    toggleCrc,
    local.set(CRC, i32.const(0)),
    // The rest receives folded bytes, but is not folded itself.
    v128.store(behind, REACH_BYTES, v128.zero),
    rest,
    local.set(LIMIT, i32.add(i32.const(REST), i32.sub(local.get(LIMIT), at))),
    local.set(AT, i32.const(REST)),
  ]
}

/** Adds `size` bytes to the CRC. Only the first word depends on the previous step, so it comes last. */
function sliceStep(size: number): Code {
  const ofWord = (position: number): Code => {
    const word = i32.load(local.get(AT), position)
    const [a, b, c, d] = [0, 1, 2, 3].map((byte) =>
      lookUp(size - 1 - position - byte, local.get(WORD), byte),
    ) as [Code, Code, Code, Code]
    const mixed = position === 0 ? i32.xor(word, local.get(CRC)) : word
    return [local.set(WORD, mixed), i32.xor(i32.xor(a, b), i32.xor(c, d))]
  }
  const positions = [12, 8, 4, 0].filter((position) => position < size)
  return local.set(CRC, positions.map(ofWord).reduce(i32.xor))
}

/** Returns the entry of a table for one byte of a word. */
function lookUp(table: number, word: Code, byte: number): Code {
  const scaled = byte === 0 ? i32.shl(word, i32.const(2)) : i32.shrU(word, i32.const(byte * 8 - 2))
  return i32.load(i32.and(scaled, i32.const(0xff << 2)), table * TABLE_BYTES)
}

/** Runs `body` and advances AT by `step`, while AT is below the variable `limit`. */
function loopTo(limit: number, step: number, body: Code): Code {
  const advance = local.set(AT, i32.add(local.get(AT), i32.const(step)))
  return loopWhile(i32.ltS(local.get(AT), local.get(limit)), [body, advance])
}
