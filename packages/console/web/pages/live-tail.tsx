import { useRef, useState } from 'preact/hooks'
import {
  type CallError,
  call,
  callError,
  type Input,
  type Message,
  type Problem,
} from '../lib/api.ts'
import { useRepeated } from '../lib/hooks.ts'
import { t } from '../lib/i18n.ts'
import { Badge, Button } from '../parts/frame.tsx'
import { MessagesFoot, MessageTable } from '../parts/messages.tsx'
import { Failure, Problems } from '../parts/notices.tsx'

type Query = Input<'search.sample'>

const EVERY_MS = 1000
const ROWS_MAX = 100

interface Tail {
  rows: readonly Message[]
  /** Messages a second; null until two answers have come. */
  rate: number | null
  arrived: number
  skipped: number
  problems: readonly Problem[]
  error?: CallError
}

/** Shows the messages that arrive. Its work each second is limited, so a busy topic is sampled. */
export function LiveTail({ query }: { query: Query }) {
  const [tail, setTail] = useState<Tail>({
    rows: [],
    rate: null,
    arrived: 0,
    skipped: 0,
    problems: [],
  })
  const [isPaused, setPaused] = useState(false)
  const last = useRef<{ cursor: Query['cursor']; atMs: number } | null>(null)
  const step = async (signal: AbortSignal): Promise<boolean> => {
    if (isPaused) return false
    const before = last.current
    const atMs = performance.now()
    try {
      const { arrived, next, problems, results, skipped } = await call(
        'search.sample',
        { ...query, cursor: before?.cursor },
        signal,
      )
      last.current = { cursor: next, atMs }
      setTail((old) => ({
        rows: [...results, ...old.rows].slice(0, ROWS_MAX),
        rate: before === null ? null : (arrived * 1000) / (atMs - before.atMs),
        arrived: old.arrived + arrived,
        skipped: old.skipped + skipped,
        problems,
      }))
    } catch (cause) {
      if (signal.aborted) return false
      const error = callError(cause)
      // All messages of a topic that is created meanwhile are new.
      if (error.code === 'ADMIN_TOPIC_NOT_FOUND') last.current = { cursor: [], atMs }
      setTail((old) => ({ ...old, error }))
      return !/NO_PERMISSION|USAGE|INPUT_INVALID/.test(error.code)
    }
    return true
  }
  useRepeated(step, EVERY_MS, [isPaused])
  const { arrived, error, problems, rate, rows, skipped } = tail
  const isLive = !isPaused && error === undefined && rate !== null
  return (
    <>
      <div class="tools">
        <Button kind="small" onClick={() => setPaused(!isPaused)}>
          {t(isPaused ? 'Resume' : 'Pause')}
        </Button>
        {isLive && <Badge tone="good">{t('Live: {n} per second', { n: Math.round(rate) })}</Badge>}
        {skipped > 0 && (
          <Badge tone="warning">
            {t('Sample: {skipped} of {arrived} messages were skipped', { skipped, arrived })}
          </Badge>
        )}
      </div>
      <Failure error={error} />
      <Problems problems={problems} />
      <MessageTable rows={rows} empty={t('Waiting for new messages…')} />
      <MessagesFoot
        rows={rows}
        summary={rows.length === ROWS_MAX && t('Only the newest {n} are shown.', { n: ROWS_MAX })}
      />
    </>
  )
}
