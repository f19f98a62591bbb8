/** Parses the setting acknowledgedLosses. Returns null if it is malformed. */
export function acknowledgedRanges(text: string): { from: number; to: number }[] | null {
  const ranges = (text.trim() === '' ? [] : text.split(',')).map((part) => {
    const [, from, to] = /^(\d+)-(\d+)$/.exec(part.trim()) ?? []
    return { from: Number(from), to: Number(to) }
  })
  return ranges.every(({ from, to }) => from < to) ? ranges : null
}

export function isAcknowledged(text: string, offset: number): boolean {
  return (acknowledgedRanges(text) ?? []).some(({ from, to }) => from <= offset && offset < to)
}
