/** A peak that is lower by less than this share is within the noise, and does not change the rate. */
const TOLERANCE = 0.1

/**
 * Measures products one after another at half of the slowest one's peak. `measure` passes its product's peak to `rateFor`.
 * List the slowest product first: if a later one lowers the rate, those before it are measured again.
 */
export async function atCommonRate<Name>(
  names: readonly Name[],
  measure: (name: Name, rateFor: (peak: number) => number) => Promise<void>,
): Promise<void> {
  let rate = Number.POSITIVE_INFINITY
  const used = new Map<Name, number>()
  for (const name of names) {
    await measure(name, (peak) => {
      if (peak / 2 < rate * (1 - TOLERANCE)) rate = Math.ceil(peak / 2)
      used.set(name, rate)
      return rate
    })
  }
  for (const [name, earlier] of used) {
    if (earlier !== rate) await measure(name, () => rate)
  }
}
