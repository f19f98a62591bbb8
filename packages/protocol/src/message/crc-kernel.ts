// CRC-32 in WebAssembly with SIMD, because the zlib of Node.js does not use the processor's carry-less multiplication.
//
// x^300 + x^155 + x^117 + x^89 + 1 is a multiple of the CRC's polynomial, also with x^8 in place of x. So a byte can be
// removed from the front of a message without changing the CRC, by XORing it into the four bytes that lie DISTANCES behind
// it. That works on 16 bytes at a time, and leaves about 300 bytes for the tables.
//
//   memory:  | 16 tables of 256 × 4 bytes | input, CHUNK_BYTES | REACH_BYTES of zeros | folded bytes, CHUNK_BYTES |
import { copyBytes } from '@apogee/base'
import { type Code, i32, local, loopWhile, moduleOf, v128, when } from './wasm-code.ts'

const DISTANCES = [145, 183, 211, 300]
const VECTOR_BYTES = 16
/** The longest distance, in whole vectors. */
const REACH_BYTES = 304
const TABLE_BYTES = 256 * 4
const CHUNK_BYTES = 16 << 10
const INPUT = VECTOR_BYTES * TABLE_BYTES
const FOLDED = INPUT + CHUNK_BYTES + REACH_BYTES
/** The function's two parameters, and its variables. */
const [SIZE, CRC, AT, END, WORD] = [0, 1, 2, 3, 4]

/** The part of the WebAssembly API that is used here. It is missing under `--jitless`. */
interface Engine {
  Module: new (bytes: Uint8Array) => object
  Instance: new (
    module: object,
  ) => { exports: { memory: { buffer: ArrayBuffer }; run: (size: number, crc: number) => number } }
}

declare const WebAssembly: Engine

/** Has the contract of `rangeCrc`. */
export type RangeCrc = (buffer: Uint8Array, start: number, end: number, before: number) => number

/** `tables` are the 16 tables for slicing. Returns null if this process cannot run WebAssembly with SIMD. */
export function loadCrcKernel(tables: Int32Array): RangeCrc | null {
  let exports: InstanceType<Engine['Instance']>['exports']
  try {
    const { Instance, Module } = WebAssembly
    exports = new Instance(new Module(moduleOf(kernel(), 2, 3))).exports
  } catch {
    // There is no engine, no SIMD, or too little address space. The caller uses zlib.
    return null
  }
  const { memory, run } = exports
  const words = new DataView(memory.buffer)
  for (let i = 0; i < tables.length; i++) words.setInt32(i * 4, tables[i]!, true)
  const bytes = Buffer.from(memory.buffer)
  return (buffer, start, end, before) => {
    let crc = ~before
    for (let at = start; at < end; at += CHUNK_BYTES) {
      const size = Math.min(CHUNK_BYTES, end - at)
      copyBytes(bytes, INPUT, buffer, at, at + size)
      crc = run(size, crc)
    }
    return ~crc
  }
}

function kernel(): Code {
  const [size, at, crc] = [local.get(SIZE), local.get(AT), local.get(CRC)]
  const wholeVectors = (bytes: Code): Code => i32.and(bytes, i32.const(-VECTOR_BYTES))
  const byteStep = i32.xor(
    i32.shrU(crc, i32.const(8)),
    lookUp(0, i32.xor(crc, i32.load8(at, INPUT)), 0),
  )
  return [
    local.set(END, wholeVectors(i32.sub(size, i32.const(REACH_BYTES)))),
    when(i32.ltS(at, local.get(END)), fold()),
    local.set(END, wholeVectors(size)),
    loopTo(END, VECTOR_BYTES, sliceStep()),
    loopTo(SIZE, 1, local.set(CRC, byteStep)),
    crc,
  ]
}

/** Folds the input before END into the rest, and leaves AT at END. */
function fold(): Code {
  const at = local.get(AT)
  const sumAt = (position: number, distances: readonly number[]): Code =>
    distances.reduce(
      (sum, distance) => v128.xor(sum, v128.load(at, FOLDED + position - distance)),
      v128.load(at, INPUT + position),
    )
  const rest = Array.from({ length: REACH_BYTES / VECTOR_BYTES }, (_, index) => {
    const position = index * VECTOR_BYTES
    const reaching = DISTANCES.filter((distance) => distance > position)
    return v128.store(at, INPUT + position, sumAt(position, reaching))
  })
  return [
    // The CRC so far counts like the first four bytes.
    i32.store(at, INPUT, i32.xor(i32.load(at, INPUT), local.get(CRC))),
    local.set(CRC, i32.const(0)),
    loopTo(END, VECTOR_BYTES, v128.store(at, FOLDED, sumAt(0, DISTANCES))),
    // The rest receives folded bytes, but is not folded itself.
    v128.store(at, FOLDED, v128.zero),
    rest,
  ]
}

/** Adds 16 bytes to the CRC. Only the first word depends on the previous step, so it comes last. */
function sliceStep(): Code {
  const ofWord = (position: number): Code => {
    const word = i32.load(local.get(AT), INPUT + position)
    const [a, b, c, d] = [0, 1, 2, 3].map((byte) =>
      lookUp(VECTOR_BYTES - 1 - position - byte, local.get(WORD), byte),
    ) as [Code, Code, Code, Code]
    const mixed = position === 0 ? i32.xor(word, local.get(CRC)) : word
    return [local.set(WORD, mixed), i32.xor(i32.xor(a, b), i32.xor(c, d))]
  }
  return local.set(CRC, [12, 8, 4, 0].map(ofWord).reduce(i32.xor))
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
