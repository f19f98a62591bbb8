// Writes a ZIP file, because GNU tar cannot, and `zip` is rarely installed.
//
//   for each file:  local header (30 bytes), name, deflated content
//   for each file:  directory header (46 bytes), name
//   end record (22 bytes)
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { crc32, deflateRawSync } from 'node:zlib'

const VERSION = 20
const UTF8_NAMES = 0x800
const DEFLATE = 8

/** Packs `folder` as the top-level directory of the ZIP file. Throws beyond 4 GiB or 65,535 files. */
export function writeZip(file: string, folder: string): void {
  const paths = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort()
  const now = new Date()
  const time = (now.getHours() << 11) | (now.getMinutes() << 5)
  const date = ((now.getFullYear() - 1980) << 9) | ((now.getMonth() + 1) << 5) | now.getDate()
  const entries: Buffer[] = []
  const headers: Buffer[] = []
  let offset = 0
  for (const path of paths) {
    const name = Buffer.from(relative(dirname(folder), path).replaceAll('\\', '/'))
    const content = readFileSync(path)
    const packed = deflateRawSync(content)
    const common = Buffer.concat([
      uint16(VERSION, UTF8_NAMES, DEFLATE, time, date),
      uint32(crc32(content), packed.length, content.length),
      uint16(name.length, 0),
    ])
    const entry = Buffer.concat([uint32(0x04034b50), common, name, packed])
    entries.push(entry)
    // The zeros are the comment's length, the disk number and the attributes.
    headers.push(
      uint32(0x02014b50),
      uint16(VERSION),
      common,
      uint16(0, 0, 0),
      uint32(0, offset),
      name,
    )
    offset += entry.length
  }
  const directory = Buffer.concat(headers)
  const counts = uint16(0, 0, paths.length, paths.length)
  const end = [uint32(0x06054b50), counts, uint32(directory.length, offset), uint16(0)]
  writeFileSync(file, Buffer.concat([...entries, directory, ...end]))
}

function uint16(...values: number[]): Buffer {
  const bytes = Buffer.alloc(2 * values.length)
  for (const [at, value] of values.entries()) bytes.writeUInt16LE(value, 2 * at)
  return bytes
}

function uint32(...values: number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length)
  for (const [at, value] of values.entries()) bytes.writeUInt32LE(value, 4 * at)
  return bytes
}
