import type { Figure } from './results.ts'

const BLOCK = /(<!-- bench:([\w-]+) -->\n)[\s\S]*?(<!-- \/bench -->)/g

export function rounded(value: number, digits = 3): string {
  return value.toLocaleString('en', { maximumSignificantDigits: digits })
}

/** Formats a median with the lowest and highest round. */
export function withSpread({ median, min, max }: Figure): string {
  const [low, high] = [rounded(min), rounded(max)]
  return low === high ? low : `${rounded(median)} (${low}–${high})`
}

export function table(titles: readonly string[], rows: readonly (readonly string[])[]): string {
  if (rows.length === 0) return ''
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`
  return [line(titles), `|${'---|'.repeat(titles.length)}`, ...rows.map(line)].join('\n')
}

/** Replaces the text between `<!-- bench:NAME -->` and `<!-- /bench -->`. The page must have exactly the given blocks. */
export function fillBlocks(page: string, blocks: Readonly<Record<string, string>>): string {
  const found = [...page.matchAll(BLOCK)]
    .map((match) => match[2]!)
    .sort()
    .join(', ')
  const wanted = Object.keys(blocks).sort().join(', ')
  if (found !== wanted)
    throw new Error(`a page must have the blocks [${wanted}], but has [${found}]`)
  return page.replace(BLOCK, (_, open: string, name: string, close: string) =>
    blocks[name] === '' ? `${open}${close}` : `${open}\n${blocks[name]}\n\n${close}`,
  )
}
