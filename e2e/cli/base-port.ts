import { isFree, reserve } from '../harness/processes.ts'

const FIRST_BASE = 30_000
const LAST_BASE = 32_600
const PORTS = 100

/** The blocks that this process has reserved. Its later tests use them again once they are free. */
const reserved = new Set<number>()

/**
 * Returns the first of 100 free ports, which no other test file takes until this process exits. They lie above the ports
 * of `freePorts`, and below the ephemeral ones.
 */
export async function basePort(): Promise<string> {
  for (let base = FIRST_BASE; base <= LAST_BASE; base += PORTS) {
    if (!reserved.has(base) && (await reserve(base)) === null) continue
    reserved.add(base)
    const probes = Array.from({ length: PORTS }, (_, index) => isFree(base + index, '0.0.0.0'))
    if ((await Promise.all(probes)).every(Boolean)) return String(base)
  }
  throw new Error(`no ${PORTS} adjacent free ports found`)
}
