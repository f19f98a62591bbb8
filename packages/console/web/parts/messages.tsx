// The table of messages, for searches, the live tail and dead letters.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { type CallError, callError, type Message } from '../lib/api.ts'
import { bytesOf, hexOf, textOf } from '../lib/body.ts'
import { isGuessedProtobuf } from '../lib/decoding.ts'
import { download, exportOf } from '../lib/export.ts'
import { formatBytes } from '../lib/format.ts'
import { t } from '../lib/i18n.ts'
import { messageHref, param } from '../lib/route.ts'
import { GuessNote } from './decoding.tsx'
import { Badge, Button } from './frame.tsx'
import { Failure } from './notices.tsx'
import { type Column, Table } from './table.tsx'
import { Clip, Time } from './values.tsx'

export function messageKey({ brokerName, offsetMsgId }: Message): string {
  return `${brokerName} ${offsetMsgId}`
}

function previewOf({ body, bodyBytes, decoded }: Message): string {
  if (decoded?.protobuf) return decoded.protobuf
  const bytes = bytesOf(body)
  const isTruncated = bytes.length < bodyBytes
  return (textOf(bytes, isTruncated) ?? hexOf(bytes)) + (isTruncated ? '…' : '')
}

function Preview({ message }: { message: Message }) {
  const error = (param('fields') ?? param('type')) && message.decoded?.error
  return (
    <>
      {message.decoded?.protobuf && (
        <Badge tone="info">
          {isGuessedProtobuf(message) ? t('Protobuf (guessed)') : 'Protobuf'}
        </Badge>
      )}
      <code class="preview">{previewOf(message)}</code>
      {error && <small class="muted" lang="en">{`${error.message} [${error.code}]`}</small>}
    </>
  )
}

function hasFields({ decoded }: Message): boolean {
  return decoded?.fields.some(({ text }) => text !== null) ?? false
}

function fieldColumns(rows: readonly Message[]): Column<Message>[] {
  return (rows[0]?.decoded?.fields ?? []).map(({ path }, at) => ({
    // The title is the column's key, and a path can equal the title of another column.
    title: `.${path}`,
    head: <code>{path}</code>,
    cell: ({ decoded }) => {
      const text = decoded?.fields[at]?.text ?? null
      return (
        text !== null && (
          <code class="clip" title={text}>
            {text}
          </code>
        )
      )
    },
  }))
}

function Waits({ message: { dueMs, waitsFor } }: { message: Message }) {
  if (waitsFor === undefined) return null
  return dueMs === undefined ? (
    <Badge tone="warning">{t('Open transaction')}</Badge>
  ) : (
    <Time ms={dueMs} />
  )
}

interface MessageTableProps<Row> {
  rows: readonly Row[]
  empty: string
  /** Columns before the usual ones, and columns in place of the queue. */
  first?: Column<Row> | false
  middle?: readonly (Column<Row> | false)[]
}

export function MessageTable<Row extends Message>({
  empty,
  first = false,
  middle,
  rows,
}: MessageTableProps<Row>) {
  const queue: Column<Row> = {
    title: t('Queue'),
    cell: ({ brokerName, queueId, queueOffset }) => (
      <span class="nowrap">
        {brokerName} · {queueId}
        {queueOffset >= 0 && <span class="muted"> @{queueOffset}</span>}
      </span>
    ),
  }
  const hasWaiting = rows.some(({ waitsFor }) => waitsFor !== undefined)
  return (
    <>
      {rows.some(isGuessedProtobuf) && <GuessNote />}
      <Table
        label={t('Messages')}
        rows={rows}
        keyOf={messageKey}
        empty={empty}
        columns={[
          first,
          {
            title: t('Stored'),
            cell: (row) => (
              <a href={messageHref(row)}>
                <Time ms={row.storeMs} />
              </a>
            ),
          },
          hasWaiting && { title: t('Waits until'), cell: (row) => <Waits message={row} /> },
          ...fieldColumns(rows),
          ...(middle ?? [queue]),
          { title: t('Tag'), cell: ({ tags }) => tags !== '' && <Badge>{tags}</Badge> },
          { title: t('Keys'), cell: ({ keys }) => <Clip text={keys.join(' ')} /> },
          !rows.every(hasFields) && {
            title: t('Body'),
            kind: 'wide',
            cell: (row) => <Preview message={row} />,
          },
          { title: t('Size'), kind: 'number', cell: ({ bodyBytes }) => formatBytes(bodyBytes) },
        ]}
      />
    </>
  )
}

/** The line below a table of messages: a summary, the exports, and a button for the next page. */
export function MessagesFoot(props: {
  rows: readonly Message[]
  summary?: ComponentChildren
  more?: (() => void) | null
  isLoading?: boolean
  isForward?: boolean
}) {
  const { isLoading = false, more, rows, summary } = props
  const [saving, setSaving] = useState<{ isBusy?: true; error?: CallError }>({})
  const save = (format: 'csv' | 'jsonl'): void => {
    setSaving({ isBusy: true })
    exportOf(rows, format)
      .then((parts) => download(`messages.${format}`, parts))
      .then(() => setSaving({}))
      .catch((error: unknown) => setSaving({ error: callError(error) }))
  }
  const disabled = saving.isBusy === true
  return (
    <>
      <Failure error={saving.error} />
      <div class="pager">
        <span class="muted" role="status">
          {summary}
        </span>
        {rows.length > 0 && (
          <Button kind="small" disabled={disabled} onClick={() => save('csv')}>
            {t('Export CSV')}
          </Button>
        )}
        {rows.length > 0 && (
          <Button kind="small" disabled={disabled} onClick={() => save('jsonl')}>
            {t('Export JSON lines')}
          </Button>
        )}
        {more && (
          <Button kind="small" disabled={isLoading} onClick={more}>
            {t(props.isForward ? 'Load newer' : 'Load older')}
          </Button>
        )}
      </div>
    </>
  )
}
