// Brokers report everything about themselves as text (GET_BROKER_RUNTIME_INFO, 28). Here the texts become numbers.

export type RuntimeInfo = ReadonlyMap<string, string> | null

/** Returns a number; null when the broker does not tell it. */
export function runtimeNumber(runtime: RuntimeInfo, key: string): number | null {
  const text = runtime?.get(key)
  if (text === undefined || text.trim() === '') return null
  const value = Number(text)
  return Number.isFinite(value) ? value : null
}

/** Returns the rate of the last ten seconds, the first of three numbers. The others are for one and for ten minutes. */
export function runtimeRate(runtime: RuntimeInfo, key: string): number | null {
  const value = Number(runtime?.get(key)?.trim().split(/\s+/)[0])
  return Number.isFinite(value) ? value : null
}

/** Returns the difference of two counters; null when one of them is missing. */
export function runtimeDifference(runtime: RuntimeInfo, more: string, less: string): number | null {
  const [a, b] = [runtimeNumber(runtime, more), runtimeNumber(runtime, less)]
  return a === null || b === null ? null : a - b
}

/** Returns the used part of the fullest disk of a broker, from 0 to 1; null when the broker does not tell it. */
export function diskUsed(runtime: RuntimeInfo): number | null {
  const ratios: number[] = []
  for (const [key, value] of runtime ?? []) {
    if (!/^(?:commitLogDiskRatio|consumeQueueDiskRatio)/.test(key)) continue
    const ratio = Number(value)
    if (value !== '' && Number.isFinite(ratio) && ratio >= 0) ratios.push(ratio)
  }
  return ratios.length === 0 ? null : Math.max(...ratios)
}
