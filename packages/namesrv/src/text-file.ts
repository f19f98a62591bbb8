import { ApogeeError, type Decoded, isMalformed } from '@apogee/base'
import { asPromise, type Env } from '@apogee/env'
import { type ConfigChecksums, ConfigFile } from '@apogee/store'

/** NameServers do not replicate their files, and an operator may edit them. */
const POLICY = { edits: 'all', repair: 'local' } as const

interface TextFileOptions {
  readonly bytesMax: number
  /** Default `utf8`. With `latin1` each character is one byte. */
  readonly encoding?: 'utf8' | 'latin1'
  /** Left out for a file that belongs to the operator. */
  readonly checksums?: ConfigChecksums | undefined
}

/**
 * A small text file that is replaced as a whole and has a backup (see ConfigFile). If its folder has to be created, that is
 * made durable, too. Of concurrent saves, the last one wins.
 */
export class TextFile {
  readonly path: string
  private readonly bytesMax: number
  private readonly encoding: 'utf8' | 'latin1'
  private readonly file: ConfigFile
  private isDamaged = false

  constructor(path: string, options: TextFileOptions, env: Pick<Env, 'disk' | 'clock'>) {
    this.path = path
    this.bytesMax = options.bytesMax
    const onError = (): void => {
      this.isDamaged = true
    }
    const { disk, clock } = env
    this.encoding = options.encoding ?? 'utf8'
    const checked = { checksums: options.checksums, policy: POLICY }
    this.file = new ConfigFile(path, { disk, clock, onError, encoding: this.encoding, ...checked })
  }

  /**
   * Returns the contents of the file. If it is missing or malformed, returns those of its backup; `null` when there is
   * neither. Throws CONFIG_FILE_DAMAGED when there are files but none is usable: a server that started empty would
   * overwrite them at the next save.
   */
  load<T>(parse: (text: string) => Decoded<T>): { value: T; isDamaged: boolean } | null {
    this.isDamaged = false
    const value = this.file.load((text) => {
      if (Buffer.byteLength(text, this.encoding) > this.bytesMax) {
        throw new ApogeeError('CONFIG_FILE_TOO_LARGE', `more than ${this.bytesMax} bytes`)
      }
      const parsed = parse(text)
      if (isMalformed(parsed)) throw new ApogeeError(parsed.code, parsed.detail)
      return parsed
    })
    // If the backup had to serve for a damaged file, `load` has called `onError` before it returned.
    return value === null ? null : { value, isDamaged: this.isDamaged }
  }

  /** Resolves once the text is durable in the file. Rejects with the DiskError; file or backup then have the old text. */
  async save(text: string): Promise<void> {
    await asPromise((done) => this.file.save(text, done))
  }
}
