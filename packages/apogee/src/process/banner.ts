import { styleText } from 'node:util'
import type { Logger } from '@apogee/base'
import { programBuild, programVersion } from '../own-package.ts'

export interface Started {
  /** The kind and the name of the server that has started, for example `broker broker-a` or `namesrv`. */
  name: string
  /** Addresses for clients and browsers. */
  addresses: readonly { what: string; address: string }[]
  store: string | null
  readyMs: number
}

/**
 * Reports that the program serves: in a few lines on a terminal, else in one JSON line. Both contain `boot success`,
 * which RocketMQ's own start prints and for which scripts wait.
 */
export function announce(started: Started, log: Logger, terminal: boolean): void {
  const { name, addresses, store, readyMs } = started
  const ready = `${name} boot success, ready in ${Math.round(readyMs)} ms`
  if (!terminal) {
    const places = Object.fromEntries(addresses.map(({ what, address }) => [what, address]))
    log.info(
      {
        event: 'boot_success',
        ...programBuild(),
        ...places,
        ...(store === null ? {} : { store }),
        readyMs: Math.round(readyMs),
      },
      ready,
    )
    return
  }
  const width = Math.max(...addresses.map(({ what }) => what.length), 'store'.length)
  const lines = [
    '',
    `  ${styleText(['bold', 'cyan'], 'Apogee')} ${styleText('dim', programVersion())}  ${styleText('green', ready)}`,
    '',
  ]
  for (const { what, address } of addresses)
    lines.push(`  ${styleText('dim', what.padEnd(width))}  ${address}`)
  if (store !== null) lines.push(`  ${styleText('dim', 'store'.padEnd(width))}  ${store}`)
  process.stdout.write(`${lines.join('\n')}\n\n`)
}
