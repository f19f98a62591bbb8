import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import type { RunningProcess } from '../../e2e/harness/processes.ts'

const BOOT_TIMEOUT_MS = 120_000
const POLL_MS = 20
const LOG_TAIL_SIZE = 2000

/** Waits until a server that prints no ready line accepts connections. Rejects with the end of its log when it fails. */
export async function untilListening(server: RunningProcess, port: number): Promise<void> {
  const deadlineMs = performance.now() + BOOT_TIMEOUT_MS
  while (server.running && performance.now() < deadlineMs) {
    const socket = connect(port, '127.0.0.1')
    const isOpen = await once(socket, 'connect').then(
      () => true,
      () => false,
    )
    socket.destroy()
    if (isOpen) return
    await sleep(POLL_MS)
  }
  const said = readFileSync(server.logFile, 'utf8').slice(-LOG_TAIL_SIZE)
  throw new Error(`${server.name} does not listen on port ${port}; it said:\n${said}`)
}
