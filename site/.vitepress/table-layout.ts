// Estimates the width that each table needs. With less room, the style sheet shows its cells as labeled lines.
import type { MarkdownRenderer } from 'vitepress'

type Token = ReturnType<MarkdownRenderer['parse']>[number]

const CHARACTER_PX = 7.5
/** Includes the padding of inline code. */
const CELL_PADDING_PX = 33
/** Sentences are hard to read in a narrower column. */
const PROSE_COLUMN_CHARACTERS = 14
const PROSE_LENGTH_MIN = 50

export function addTableLayout({ renderer: { rules } }: MarkdownRenderer): void {
  rules.table_open = (tokens, start) => {
    const end = tokens.findIndex(({ type }, index) => index > start && type === 'table_close')
    const widthPx = labelAndMeasure(tokens.slice(start, end))
    return `<div class="table-frame" style="--needed-width: ${widthPx}px"><table tabindex="0">`
  }
  rules.table_close = () => '</table></div>\n'
}

function labelAndMeasure(tokens: readonly Token[]): number {
  const columns: { label: string; characters: number }[] = []
  let position = 0
  for (const [index, token] of tokens.entries()) {
    if (token.type === 'tr_open') position = 0
    if (token.type !== 'th_open' && token.type !== 'td_open') continue
    const text = tokens[index + 1].children!.map(({ content }) => content).join('')
    if (token.type === 'th_open') columns.push({ label: text, characters: 0 })
    const column = columns[position++]
    column.characters = Math.max(column.characters, charactersNeeded(text))
    if (column.label !== '') token.attrSet('data-label', column.label)
  }
  return columns.reduce(
    (sum, { characters }) => sum + characters * CHARACTER_PX + CELL_PADDING_PX,
    0,
  )
}

function charactersNeeded(text: string): number {
  const words = text.split(/\s|<br>|(?<=[-–])/).map((word) => word.length)
  return Math.max(...words, text.length > PROSE_LENGTH_MIN ? PROSE_COLUMN_CHARACTERS : 0)
}
