import { styleText } from 'node:util'
import type { Logger } from '@apogee/base'
import { programBuild, programVersion } from '../own-package.ts'
import type { AccessNotice } from './access-notice.ts'

export interface Started {
  /** The kind and the name of the server that has started, for example `broker broker-a` or `namesrv`. */
  name: string
  /** Addresses for clients and browsers. */
  addresses: readonly { what: string; address: string }[]
  store: string | null
  access: AccessNotice
  notes: readonly { what: string; text: string }[]
  readyMs: number
}

/**
 * Reports that the program serves: in a few lines on a terminal, else in one JSON line. Both contain `boot success`,
 * which RocketMQ's own start prints and for which scripts wait.
 */
export function announce(started: Started, log: Logger, terminal: boolean): void {
  const { name, addresses, store, access, notes, readyMs } = started
  const ready = `${name} boot success, ready in ${Math.round(readyMs)} ms`
  if (!terminal) {
    const places = Object.fromEntries(addresses.map(({ what, address }) => [what, address]))
    log.info(
      {
        event: 'boot_success',
        ...programBuild(),
        ...places,
        ...(store === null ? {} : { store }),
        accessControl: access.mode,
        ...Object.fromEntries(notes.map(({ what, text }) => [what, text])),
        readyMs: Math.round(readyMs),
      },
      ready,
    )
    return
  }
  const rows = [
    ...addresses.map(({ what, address }) => ({ what, text: address })),
    ...(store === null ? [] : [{ what: 'store', text: store }]),
    { what: 'access', text: access.isWarning ? styleText('yellow', access.text) : access.text },
    ...notes,
  ]
  const width = Math.max(...rows.map(({ what }) => what.length))
  const lines = [
    '',
    `  ${styleText(['bold', 'cyan'], 'Apogee')} ${styleText('dim', programVersion())}  ${styleText('green', ready)}`,
    '',
  ]
  for (const { what, text } of rows)
    lines.push(`  ${styleText('dim', what.padEnd(width))}  ${text}`)
  process.stdout.write(`${lines.join('\n')}\n\n`)
}
