import type { Logger } from '@apogee/base'
import type { Env } from '@apogee/env'
import { decodeBody, encodeBody, KnownBrokers } from '@apogee/protocol'
import type { ConfigChecksums } from '@apogee/store'
import type { BrokerRoster } from './core/broker-roster.ts'
import { TextFile } from './text-file.ts'
import { stemOf } from './user-files.ts'

const BYTES_MAX = 16 * 1024 * 1024

/** Loads the roster, and returns a function that saves it and resolves to whether that succeeded. */
export function openRoster(
  { known }: BrokerRoster,
  kvConfigPath: string,
  { checksums, env, log }: { env: Env; log: Logger; checksums?: ConfigChecksums | undefined },
): () => Promise<boolean> {
  const path = `${stemOf(kvConfigPath)}.brokers.json`
  const file = new TextFile(path, { bytesMax: BYTES_MAX, checksums }, env)
  const failed = (err: unknown): false => {
    log.warn({ event: 'broker_roster_failed', path, err }, 'The broker list was not read or saved')
    return false
  }
  try {
    const found = file.load((text) => decodeBody(KnownBrokers, Buffer.from(text)))
    for (const [name, entry] of found?.value ?? []) known.set(name, entry)
  } catch (error) {
    // Routes do not depend on the roster, so the NameServer starts without it.
    failed(error)
  }
  return () => file.save(encodeBody(KnownBrokers, known).toString()).then(() => true, failed)
}
