import { useEffect, useLayoutEffect, useState } from 'preact/hooks'
import { decodeInput } from '../lib/decoding.ts'
import { formatTime, parseTime, wallTime, zoneAt } from '../lib/format.ts'
import { useCall, usePages } from '../lib/hooks.ts'
import { t } from '../lib/i18n.ts'
import { phoneScreen } from '../lib/layout.ts'
import { currentRoute, hrefWith, messageHref, numberParam, param } from '../lib/route.ts'
import { DecodingForm } from '../parts/decoding.tsx'
import { Card, Input, type InputProps, Page, Tabs } from '../parts/frame.tsx'
import { MessagesFoot, MessageTable } from '../parts/messages.tsx'
import { Await, Failure, Loading, Notice, Problems } from '../parts/notices.tsx'
import { SendButton } from '../parts/send.tsx'
import { TopicLink } from '../parts/values.tsx'
import { LiveTail } from './live-tail.tsx'

const ID = /^(?:[\da-f]{32}|01[\da-f]{32}|[\da-f]{56})$/i

export function MessagesPage() {
  const [view, topic, key] = [param('view'), param('topic'), param('key')]
  const [round, setRound] = useState(0)
  const filter = {
    tag: param('tag'),
    text: param('text'),
    sql: param('sql'),
    decode: decodeInput(),
    brokerName: param('broker'),
    queueId: numberParam('queue'),
  }
  const times = { beginMs: numberParam('from'), endMs: numberParam('until') }
  const fromOffset = numberParam('offset')
  const results = () => {
    if (view === undefined && key !== undefined && (topic !== undefined || ID.test(key))) {
      return <ByKey key={round} text={key} topic={topic} times={times} />
    }
    if (topic === undefined) {
      return (
        <p class="empty">
          {t(
            key === undefined || view !== undefined
              ? 'Select a topic, or enter a message ID.'
              : 'Select a topic to search by key.',
          )}
        </p>
      )
    }
    if (view === 'tail')
      return <LiveTail key={JSON.stringify([topic, filter])} query={{ topic, ...filter }} />
    return view === 'waiting' ? (
      <Waiting topic={topic} round={round} />
    ) : (
      <Newest query={{ topic, ...filter, ...times, fromOffset }} round={round} />
    )
  }
  return (
    <Page title={t('Messages')} actions={<SendButton topic={topic} />}>
      <Tabs
        label="Views"
        tabs={[
          [t('Search'), hrefWith({ view: null }), view === undefined],
          [t('Live tail'), hrefWith({ view: 'tail' }), view === 'tail'],
          [t('Waiting'), hrefWith({ view: 'waiting' }), view === 'waiting'],
        ]}
      />
      <Card>
        <SearchForm view={view} onSearch={() => setRound(round + 1)} />
      </Card>
      <Card>
        <DecodingForm hasColumns />
        {results()}
      </Card>
    </Page>
  )
}

function formValues() {
  const text = (name: string): string => param(name) ?? ''
  const time = (name: string): string =>
    numberParam(name) === undefined ? '' : wallTime(numberParam(name)!).slice(0, 19)
  return {
    topic: text('topic'),
    key: text('key'),
    tag: text('tag'),
    text: text('text'),
    sql: text('sql'),
    offset: text('offset'),
    from: time('from'),
    until: time('until'),
  }
}

interface Filter extends Omit<InputProps, 'value' | 'onInput'> {
  name: keyof ReturnType<typeof formValues>
}

/** Returns the fields of a view's search form, except the topic. */
function filtersOf(view: string | undefined, isByKey: boolean): Filter[] {
  if (view === 'waiting') return []
  const byContent: Filter[] = [
    { name: 'tag', label: t('Tag'), disabled: isByKey },
    { name: 'text', label: t('Text in the body or a property'), disabled: isByKey },
    {
      name: 'sql',
      label: t('SQL92 condition on properties'),
      placeholder: "region = 'eu' AND amount > 100",
      disabled: isByKey,
    },
  ]
  if (view !== undefined) return byContent
  const zone = { zone: zoneAt() }
  const filters: Filter[] = [
    { name: 'key', label: t('ID or key') },
    ...byContent,
    { name: 'from', label: t('From ({zone})', zone), type: 'datetime-local' },
    { name: 'until', label: t('Until ({zone})', zone), type: 'datetime-local' },
  ]
  if (param('queue') !== undefined && !isByKey)
    filters.push({ name: 'offset', label: t('From offset'), type: 'number' })
  return filters
}

function SearchForm({ onSearch, view }: { view: string | undefined; onSearch: () => void }) {
  const topics = useCall('topics.list', {}).data?.results.filter(({ kind }) => kind === 'normal')
  const [values, setValues] = useState(formValues)
  const [isExpanded, setExpanded] = useState(false)
  // An ordinary effect runs a frame later, and would overwrite what is typed in between.
  useLayoutEffect(() => setValues(formValues()), [currentRoute().params.toString(), zoneAt()])
  const field = (name: keyof typeof values) => ({
    value: values[name],
    onInput: (value: string) => setValues({ ...values, [name]: value }),
  })
  const isByKey = view === undefined && values.key.trim() !== ''
  const filters = filtersOf(view, isByKey)
  const setCount = filters.filter(({ name }) => values[name] !== '').length
  const showsFilters = isExpanded || !phoneScreen.matches
  const submit = (event: Event): void => {
    event.preventDefault()
    const queue = values.topic === param('topic') ? {} : { broker: null, queue: null, offset: null }
    const names = { topic: values.topic.trim(), key: values.key.trim(), sql: values.sql.trim() }
    const address = hrefWith({
      ...values,
      ...names,
      from: parseTime(values.from),
      until: parseTime(values.until),
      ...queue,
    })
    setExpanded(false)
    if (address === hrefWith({})) onSearch()
    else location.hash = address
  }
  return (
    <form class="search" onSubmit={submit}>
      <Input
        label={t('Topic')}
        {...field('topic')}
        suggestions={topics?.map(({ topic }) => topic)}
      />
      {showsFilters &&
        filters.map(({ name, ...rest }) => <Input key={name} {...rest} {...field(name)} />)}
      <div class="actions">
        <button type="submit" class="primary">
          {t(view === 'tail' ? 'Follow' : 'Search')}
        </button>
        {phoneScreen.matches && filters.length > 0 && (
          <button type="button" aria-expanded={isExpanded} onClick={() => setExpanded(!isExpanded)}>
            {setCount === 0 ? t('Filters') : t('Filters ({n} set)', { n: setCount })}
          </button>
        )}
        {param('broker') !== undefined && view !== 'waiting' && !isByKey && (
          <a href={hrefWith({ broker: null, queue: null, offset: null })}>
            {t('Only {queue}: show all queues', {
              queue: `${param('broker')} · ${param('queue')}`,
            })}
          </a>
        )}
      </div>
      {showsFilters && (
        <p class="muted">{t('Searches are case-sensitive. Tags accept a || b and *.')}</p>
      )}
    </form>
  )
}

function Newest({
  query,
  round,
}: {
  query: Parameters<typeof usePages<'search.newest'>>[1]
  round: number
}) {
  const { data, error, isLoading, more, pages, rows } = usePages('search.newest', query, round)
  if (data === undefined) return error ? <Failure error={error} /> : <Loading text="Searching…" />
  const counts = { n: rows.length, scanned: pages.reduce((sum, { scanned }) => sum + scanned, 0) }
  const isForward = query.fromOffset !== undefined
  const expired = pages.reduce((sum, page) => sum + (page.expired ?? 0), 0)
  const summary =
    data.next === null || data.reachedMs === null
      ? t(
          isForward
            ? '{n} found, oldest first. {scanned} searched.'
            : '{n} found among all {scanned}.',
          counts,
        )
      : t('{n} found among the newest {scanned}, back to {time}.', {
          ...counts,
          time: formatTime(data.reachedMs),
        })
  return (
    <>
      <Failure error={error} />
      <Problems problems={pages.flatMap(({ problems }) => problems)} />
      {expired > 0 && <Notice tone="info" title={t('Expired messages: {n}', { n: expired })} />}
      <MessageTable
        rows={rows}
        empty={t(
          data.next === null
            ? 'No message matches.'
            : 'No message matches so far. More messages remain to be searched.',
        )}
      />
      <MessagesFoot rows={rows} {...{ summary, more, isLoading, isForward }} />
    </>
  )
}

/** A text that has the form of an id can be a key too, such as a UUID without its dashes. */
function ByKey({
  text,
  times,
  topic,
}: {
  text: string
  topic: string | undefined
  times: { beginMs: number | undefined; endMs: number | undefined }
}) {
  const decode = decodeInput()
  const byId = useCall('search.byId', ID.test(text) ? { id: text, topic, decode } : null)
  const isKey = topic !== undefined && (!ID.test(text) || byId.data?.results.length === 0)
  const byKey = useCall('search.byKey', isKey ? { topic, key: text, ...times, decode } : null)
  const [only, second] = byId.data?.results ?? []
  useEffect(() => {
    if (only !== undefined && second === undefined) location.replace(messageHref(only))
  }, [only, second])
  return (
    <Await of={isKey ? byKey : byId}>
      {({ cutBy, results }) => (
        <>
          {isKey && <Problems problems={byId.data?.problems ?? []} />}
          {cutBy !== undefined && (
            <Notice
              tone="info"
              title={t('There may be more matches. Narrow the time range to see them.')}
            />
          )}
          <MessageTable
            rows={results}
            empty={t(
              byId.data?.isExpired
                ? 'This message has expired.'
                : 'Not found; it may have expired. Not searched: lite topics, unselected topics and, by key, canceled messages and pending ones on Apache brokers.',
            )}
            {...(topic === undefined && {
              middle: [{ title: t('Topic'), cell: (row) => <TopicLink topic={row.topic} /> }],
            })}
          />
          <MessagesFoot rows={results} summary={t('{n} found.', { n: results.length })} />
        </>
      )}
    </Await>
  )
}

function Waiting({ round, topic }: { topic: string; round: number }) {
  const { data, error, isLoading, more, pages, rows } = usePages(
    'search.waiting',
    { topic, decode: decodeInput() },
    round,
  )
  if (error?.code === 'ADMIN_NOT_SUPPORTED') {
    return (
      <Notice
        tone="info"
        title={t('Listing waiting messages requires Apogee 0.5 or later on the brokers.')}
      />
    )
  }
  if (data === undefined) return error ? <Failure error={error} /> : <Loading text="Searching…" />
  return (
    <>
      <Failure error={error} />
      <Problems problems={pages.flatMap(({ problems }) => problems)} />
      <MessageTable
        rows={rows}
        empty={t(
          data.next === null
            ? 'This topic has no pending scheduled or transactional messages.'
            : 'No message matches so far. More messages remain to be searched.',
        )}
      />
      <MessagesFoot
        rows={rows}
        summary={t('{n} found.', { n: rows.length })}
        more={more}
        isLoading={isLoading}
      />
    </>
  )
}
