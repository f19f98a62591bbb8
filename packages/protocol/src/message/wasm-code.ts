// Encodes the few WebAssembly instructions that crc-kernel.ts needs, so that it has no binary file and no build step.
// See https://webassembly.github.io/spec/core/binary/.

/** Bytes in any nesting. Operands come before their instruction. */
export type Code = readonly (number | Code)[]

const [LOOP, IF, END, BRANCH_IF, NO_RESULT] = [0x03, 0x04, 0x0b, 0x0d, 0x40]
const [I32, FUNCTION_TYPE, SIMD] = [0x7f, 0x60, 0xfd]
const Section = { TYPE: 1, FUNCTION: 3, MEMORY: 5, EXPORT: 7, CODE: 10 }
const Kind = { FUNCTION: 0, MEMORY: 2 }
const PAGE_BYTES = 64 << 10
const MAGIC_AND_VERSION = [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0]

type Binary = (left: Code, right: Code) => Code
/** The address is the sum of `address` and `offset`. */
type Load = (address: Code, offset: number) => Code
type Store = (address: Code, offset: number, value: Code) => Code

export const local = {
  get: (index: number): Code => [0x20, index],
  set: (index: number, value: Code): Code => [value, 0x21, index],
}

export const i32 = {
  const: (value: number): Code => [0x41, leb128(value)],
  load: load(0x28) as Load,
  load8: load(0x2d) as Load,
  store: store(0x36) as Store,
  ltS: binary(0x48) as Binary,
  add: binary(0x6a) as Binary,
  sub: binary(0x6b) as Binary,
  and: binary(0x71) as Binary,
  xor: binary(0x73) as Binary,
  shl: binary(0x74) as Binary,
  shrU: binary(0x76) as Binary,
}

export const v128 = {
  zero: [SIMD, 0x0c, Array.from({ length: 16 }, () => 0)] as Code,
  load: load(SIMD, 0x00) as Load,
  store: store(SIMD, 0x0b) as Store,
  xor: binary(SIMD, 0x51) as Binary,
}

export function when(condition: Code, body: Code): Code {
  return [condition, IF, NO_RESULT, body, END]
}

export function loopWhile(condition: Code, body: Code): Code {
  return when(condition, [LOOP, NO_RESULT, body, condition, BRANCH_IF, 0, END])
}

/** Returns a module that exports a `memory` and a function `run`. All of its values are of the type i32. */
export function moduleOf(
  body: Code,
  parameters: number,
  variables: number,
  memoryBytes: number,
): Uint8Array {
  const types = Array.from({ length: parameters }, () => I32)
  const section = (id: number, ...entries: Code[]): Code => [id, sized([entries.length, entries])]
  const name = (text: string): Code => sized([...Buffer.from(text)])
  return Uint8Array.from(
    flatten([
      MAGIC_AND_VERSION,
      section(Section.TYPE, [FUNCTION_TYPE, sized(types), sized([I32])]),
      section(Section.FUNCTION, [0]),
      section(Section.MEMORY, [0, Math.ceil(memoryBytes / PAGE_BYTES)]),
      section(Section.EXPORT, [name('run'), Kind.FUNCTION, 0], [name('memory'), Kind.MEMORY, 0]),
      section(Section.CODE, sized([1, variables, I32, body, END])),
    ]),
  )
}

function binary(...opcode: number[]): Binary {
  return (left, right) => [left, right, opcode]
}

function load(...opcode: number[]): Load {
  return (address, offset) => [address, opcode, 0, leb128(offset)]
}

function store(...opcode: number[]): Store {
  return (address, offset, value) => [address, value, opcode, 0, leb128(offset)]
}

function sized(code: Code): Code {
  const bytes = flatten(code)
  return [leb128(bytes.length), bytes]
}

function flatten(code: Code): number[] {
  return code.flatMap((part) => (typeof part === 'number' ? part : flatten(part)))
}

/** The signed encoding. For a number that is not negative, it is a valid unsigned encoding too. */
function leb128(value: number): Code {
  const isLast = value >= -64 && value < 64
  return isLast ? [value & 0x7f] : [(value & 0x7f) | 0x80, leb128(value >> 7)]
}
