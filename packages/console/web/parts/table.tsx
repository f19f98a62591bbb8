import type { ComponentChildren } from 'preact'
import { useEffect, useLayoutEffect, useMemo, useRef } from 'preact/hooks'
import { t } from '../lib/i18n.ts'
import { keepTableFitted } from '../lib/layout.ts'
import { numberParam, param, setParams } from '../lib/route.ts'
import { Button } from './frame.tsx'

export interface Column<Row> {
  readonly title: string
  readonly cell: (row: Row) => ComponentChildren
  /** The value by which the column is sorted. Numbers begin with the largest, and unknown ones come last. */
  readonly sort?: (row: Row) => string | number | null
  readonly kind?: 'number' | 'wide' | 'control'
  /** Stands in the head instead of the title. */
  readonly head?: ComponentChildren
}

interface TableProps<Row> {
  label: string
  rows: readonly Row[]
  /** A column that is `false` is left out. */
  columns: readonly (Column<Row> | false)[]
  keyOf: (row: Row) => string
  empty: string
  /** Returns the attributes and the content of a column's head. */
  headOf?: (
    column: Column<Row>,
    index: number,
  ) => [order: 'ascending' | 'descending' | undefined, ComponentChildren]
}

export function Table<Row>({ columns: given, empty, headOf, keyOf, label, rows }: TableProps<Row>) {
  const columns = given.filter((column) => column !== false)
  const frame = useRef<HTMLElement>(null)
  useLayoutEffect(
    () => (frame.current === null ? undefined : keepTableFitted(frame.current)),
    [rows.length === 0, columns.map(({ title }) => title).join()],
  )
  if (rows.length === 0) return <p class="empty">{empty}</p>
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll a long table in a dialog.
    <section ref={frame} class="scroll" aria-label={label} tabIndex={0}>
      <table>
        <thead>
          <tr>
            {columns.map((column, index) => {
              const [order, head] = headOf?.(column, index) ?? []
              return (
                <th
                  key={column.title}
                  scope="col"
                  class={column.kind}
                  aria-sort={order}
                  data-label={column.title}
                >
                  {head ?? column.head ?? column.title}
                </th>
              )
            })}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={keyOf(row)}>
              {columns.map(({ cell, kind, title }) => (
                <td key={title} class={kind} data-label={title}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  )
}

interface ListProps<Row> extends TableProps<Row> {
  /** The prefix of the list's parameters in the address, for a page with several lists. */
  id?: string
  /** Returns the text in which the search looks. A short list shows no search. */
  textOf: (row: Row) => string
  /** The index of the column by which the list is sorted at first. */
  sortedBy?: number | undefined
  tools?: ComponentChildren
  /** Called with the rows that are shown, for figures that would take too long for all rows. */
  onPage?: (rows: readonly Row[]) => void
}

export const PAGE_ROWS = 25
const collator = new Intl.Collator('en', { numeric: true })

/** A table that is searched, sorted and paged. Its state is in the address. */
export function List<Row>(props: ListProps<Row>) {
  const { id = '', keyOf, label, onPage, rows, sortedBy, textOf, tools } = props
  const columns = props.columns.filter((column) => column !== false)
  const query = param(`${id}q`) ?? ''
  const sort = numberParam(`${id}sort`) ?? sortedBy
  const isReversed = param(`${id}reverse`) !== undefined
  const found = useMemo(() => {
    const words = query.toLowerCase().split(/\s+/).filter(Boolean)
    const matching = rows.filter((row) =>
      words.every((word) => textOf(row).toLowerCase().includes(word)),
    )
    return sorted(matching, columns[sort ?? -1]?.sort, isReversed)
  }, [rows, query, sort, isReversed])
  const pages = Math.max(1, Math.ceil(found.length / PAGE_ROWS))
  const page = Math.min(pages, numberParam(`${id}page`) || 1)
  const shown = found.slice((page - 1) * PAGE_ROWS, page * PAGE_ROWS)
  useEffect(() => onPage?.(shown), [shown.map(keyOf).join('\n')])
  const headOf: TableProps<Row>['headOf'] = (column, index) => {
    if (column.sort === undefined) return [undefined, undefined]
    const reverse = index === sort && !isReversed ? 1 : null
    const onClick = (): void =>
      setParams({ [`${id}sort`]: index, [`${id}reverse`]: reverse, [`${id}page`]: null })
    const isDescending = (column.kind === 'number') !== isReversed
    const order = index !== sort ? undefined : isDescending ? 'descending' : 'ascending'
    return [
      order,
      <button key="sort" type="button" onClick={onClick}>
        {column.title}
      </button>,
    ]
  }
  const hasSearch = id === '' || rows.length > PAGE_ROWS || query !== ''
  return (
    <>
      {(hasSearch || tools) && (
        <div class="tools">
          {hasSearch && (
            <input
              type="search"
              aria-label={t('Search in {list}', { list: label })}
              placeholder={t('Search')}
              value={query}
              onInput={(event) =>
                setParams({ [`${id}q`]: event.currentTarget.value, [`${id}page`]: null })
              }
            />
          )}
          {tools}
        </div>
      )}
      <Table
        {...props}
        rows={shown}
        headOf={headOf}
        empty={rows.length > 0 ? t('Nothing matches the search.') : props.empty}
      />
      {pages > 1 && (
        <Pager
          page={page}
          pages={pages}
          count={found.length}
          go={(to) => setParams({ [`${id}page`]: to })}
        />
      )}
    </>
  )
}

function Pager({
  count,
  go,
  page,
  pages,
}: {
  page: number
  pages: number
  count: number
  go: (page: number) => void
}) {
  const range = { from: (page - 1) * PAGE_ROWS + 1, to: Math.min(count, page * PAGE_ROWS), count }
  return (
    <div class="pager">
      <span class="muted" role="status">
        {t('{from}–{to} of {count}', range)}
      </span>
      <Button kind="small" disabled={page === 1} onClick={() => go(page - 1)}>
        {t('Previous')}
      </Button>
      <Button kind="small" disabled={page === pages} onClick={() => go(page + 1)}>
        {t('Next')}
      </Button>
    </div>
  )
}

function sorted<Row>(rows: Row[], keyOf: Column<Row>['sort'], isReversed: boolean): Row[] {
  if (keyOf === undefined) return rows
  return rows.sort((one, other) => {
    const [a, b] = [keyOf(one), keyOf(other)]
    if (a === null || b === null) return Number(a === null) - Number(b === null)
    const order = typeof a === 'number' ? (b as number) - a : collator.compare(a, b as string)
    return isReversed ? -order : order
  })
}
