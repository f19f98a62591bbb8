import { decodeText, TextEncodingError } from '@apogee/base'
import type { Env } from '@apogee/env'
import { TextFile } from '../text-file.ts'
import { editProperties } from './edit-properties.ts'

/** Larger files are refused: nobody writes such a configuration by hand. */
const BYTES_MAX = 1024 * 1024

/**
 * Writes changes made at runtime into the properties file that the server was started with. The rest of the file stays as
 * it is, and so does its encoding.
 */
export class SettingsFile {
  private readonly file: TextFile | null
  private saving: Promise<unknown> = Promise.resolve()

  /** With an empty path no change is saved. */
  constructor(path: string, env: Pick<Env, 'disk' | 'clock'>) {
    this.file =
      path === '' ? null : new TextFile(path, { bytesMax: BYTES_MAX, encoding: 'latin1' }, env)
  }

  /** Resolves to null once the changes are durable, or to the reason why they are not. */
  save(changes: ReadonlyMap<string, string>): Promise<string | null> {
    const turn = this.saving.then(() => this.write(changes))
    this.saving = turn
    return turn
  }

  /** Resolves once no change is being saved. */
  async settled(): Promise<void> {
    await this.saving
  }

  private async write(changes: ReadonlyMap<string, string>): Promise<string | null> {
    if (this.file === null || changes.size === 0) return null
    try {
      const before = this.file.load((text) => text)?.value ?? ''
      const after = editBytes(Buffer.from(before, 'latin1'), changes)
      await this.file.save(after.toString('latin1'))
      return null
    } catch (error) {
      return error instanceof Error ? error.message : String(error)
    }
  }
}

const ENCODINGS: readonly ((text: string) => Buffer)[] = [
  (text) => Buffer.from(text),
  (text) => Buffer.from(text, 'utf16le'),
  (text) => Buffer.from(text, 'utf16le').swap16(),
]
const MARKS = ['', '\ufeff']

/**
 * Edits a file in its own encoding: the one that turns the decoded text into the same bytes again. If there is none, the
 * file is edited as Latin-1. That is safe, because such encodings share ASCII, and only ASCII is added.
 */
export function editBytes(bytes: Buffer, changes: ReadonlyMap<string, string>): Buffer {
  const text = textOf(bytes)
  for (const encode of text === null ? [] : ENCODINGS) {
    for (const mark of MARKS) {
      if (!encode(`${mark}${text}`).equals(bytes)) continue
      return encode(`${mark}${editProperties(text!, changes)}`)
    }
  }
  return Buffer.from(editProperties(bytes.toString('latin1'), changes), 'latin1')
}

function textOf(bytes: Buffer): string | null {
  try {
    return decodeText(bytes)
  } catch (error) {
    if (error instanceof TextEncodingError) return null
    throw error
  }
}
