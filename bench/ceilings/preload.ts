// Replaces functions of Node.js in a broker process. The query of this module's URL names the experiment.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import zlib from 'node:zlib'
import { bareHash } from './bare-hash.ts'
import type { Experiment } from './experiment.ts'

type Done = (error: null, size?: number) => void

const { crc32 } = zlib

const EXPERIMENTS = {
  'no-sync': [fs, { fdatasync: (_fd: number, done: Done) => setImmediate(done, null) }],
  'no-checksum': [zlib, { crc32: () => 0 }],
  'no-write': [
    fs,
    {
      write: (...[, , , size, , done]: [number, Buffer, number, number, number, Done]) =>
        setImmediate(done, null, size),
      writev: (_fd: number, chunks: Buffer[], _position: number, done: Done) =>
        setImmediate(
          done,
          null,
          chunks.reduce((sum, { length }) => sum + length, 0),
        ),
    },
  ],
  // A single master calls crc32 once per message of 1 KiB.
  'bare-hash': [
    zlib,
    {
      crc32: (bytes: Buffer, start?: number) => {
        bareHash()
        return crc32(bytes, start)
      },
    },
  ],
} as const satisfies Record<Experiment, unknown>

const [builtin, replacements] = EXPERIMENTS[new URL(import.meta.url).search.slice(1) as Experiment]
Object.assign(builtin, replacements)
syncBuiltinESMExports()
