import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { ApogeeError, type Logger } from '@apogee/base'
import type { ConnectOptions } from '@apogee/env'
import type { TlsClientFiles } from './tls-settings.ts'

export type ConnectTls = NonNullable<ConnectOptions['tls']>

/**
 * TLS options for connections that this process makes. `options` always stays the same object, and a reload changes its
 * contents, so that later connections use the new files.
 */
export class ClientTls {
  readonly options: ConnectTls
  private readonly files: TlsClientFiles
  private readonly log: Logger

  /** Reads the files. Throws TLS_FILE_UNREADABLE, TLS_IDENTITY_INVALID. */
  constructor(files: TlsClientFiles, log: Logger) {
    this.files = files
    this.log = log
    this.options = readOptions(files)
  }

  /** Reads the files again. When one of them cannot be used, logs this and keeps the old ones. */
  reload(): void {
    try {
      Object.assign(this.options, readOptions(this.files))
    } catch (error) {
      this.log.error(
        { event: 'tls_client_reload_failed', err: error },
        'The TLS files for outgoing connections could not be reloaded; the old ones stay in use',
      )
    }
  }
}

function readOptions({ authServer, ca, cert, key }: TlsClientFiles): ConnectTls {
  const options: ConnectTls = { rejectUnauthorized: authServer }
  if (ca !== undefined) options.ca = read(ca, (text) => new X509Certificate(text))
  if (cert === undefined || key === undefined) return options
  options.cert = read(cert, (text) => new X509Certificate(text))
  options.key = read(key, (text) => createPrivateKey(text))
  // A renewal replaces the two files one after the other.
  if (new X509Certificate(options.cert).checkPrivateKey(createPrivateKey(options.key)))
    return options
  throw new ApogeeError('TLS_IDENTITY_INVALID', `${key} is not the key of ${cert}`)
}

function read(path: string, parse: (text: string) => unknown): string {
  let text: string
  try {
    text = readFileSync(path, 'utf8')
  } catch (cause) {
    throw new ApogeeError('TLS_FILE_UNREADABLE', `${path}: ${(cause as Error).message}`, { cause })
  }
  try {
    parse(text)
  } catch (cause) {
    throw new ApogeeError('TLS_IDENTITY_INVALID', `${path} holds no usable PEM`, { cause })
  }
  return text
}
