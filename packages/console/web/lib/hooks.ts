import { useEffect, useState } from 'preact/hooks'
import {
  type CallError,
  call,
  callError,
  type Input,
  type Name,
  type Output,
  type Row,
} from './api.ts'
import { state } from './state.ts'

export interface Loaded<T> {
  /** The last answer. It stays when a later attempt fails. */
  readonly data: T | undefined
  readonly error: CallError | undefined
}

/** No repetition changes these answers, and each refusal would be counted and logged. */
const LASTING = /NO_PERMISSION|NOT_SUPPORTED|USAGE|INPUT_INVALID/

/**
 * Runs `step` now and then `everyMs` after each end of it, while the tab is visible, until it returns false. After a slow
 * step it waits twice as long as the step took, so that an open page does not keep a large cluster busy.
 */
export function useRepeated(
  step: (signal: AbortSignal) => Promise<boolean>,
  everyMs: number | undefined,
  keys: readonly unknown[],
): void {
  useEffect(() => {
    const stop = new AbortController()
    const { signal } = stop
    let timer = 0
    const run = async (): Promise<void> => {
      const startMs = performance.now()
      if (!(await step(signal)) || signal.aborted || everyMs === undefined) return
      const pauseMs = Math.max(everyMs, 2 * (performance.now() - startMs))
      timer = window.setTimeout(() => {
        if (!document.hidden) return void run()
        document.addEventListener('visibilitychange', () => void run(), { once: true, signal })
      }, pauseMs)
    }
    void run()
    return () => {
      stop.abort()
      clearTimeout(timer)
    }
  }, [everyMs, ...keys])
}

/** Returns the answer of a call, and asks again after each change to the cluster. With `input` null, nothing is asked. */
export function useCall<N extends Name>(
  name: N,
  input: Input<N> | null,
  everyMs?: number,
  round = '',
): Loaded<Output<N>> {
  const key = `${name} ${JSON.stringify(input)} ${round}`
  const [loaded, setLoaded] = useState<Loaded<Output<N>> & { key: string }>()
  useRepeated(
    async (signal) => {
      if (input === null) return false
      try {
        setLoaded({ key, data: await call(name, input, signal), error: undefined })
        return true
      } catch (cause) {
        if (signal.aborted) return false
        const error = callError(cause)
        setLoaded((last) => ({ key, data: last?.key === key ? last.data : undefined, error }))
        return !LASTING.test(error.code)
      }
    },
    everyMs,
    [key, state.changes],
  )
  return loaded?.key === key ? loaded : { data: undefined, error: undefined }
}

type PagedName = 'search.newest' | 'search.waiting' | 'deadLetters.newest'

export interface Pages<N extends PagedName> extends Loaded<Output<N>> {
  /** The rows of all pages so far. `data` is the last page. */
  readonly rows: readonly Row<N>[]
  readonly pages: readonly Output<N>[]
  readonly isLoading: boolean
  /** Null behind the last page. */
  readonly more: (() => void) | null
}

/** Reads a list page by page. A new `round`, and each change to the cluster, begins with the first page again. */
export function usePages<N extends PagedName>(
  name: N,
  input: Input<N>,
  round = 0,
  everyMs?: number,
): Pages<N> {
  const key = JSON.stringify([input, round, state.changes])
  const [earlier, setEarlier] = useState({ key, pages: [] as Output<N>[] })
  const before = earlier.key === key ? earlier.pages : []
  const cursor = (before.at(-1) as Output<PagedName> | undefined)?.next ?? undefined
  const refreshMs = before.length === 0 ? everyMs : undefined
  const { data, error } = useCall(name, { ...input, cursor }, refreshMs, `${key} ${before.length}`)
  const pages = data === undefined ? before : [...before, data]
  const isLoading = data === undefined && error === undefined
  const hasMore =
    (pages.at(-1) as Output<PagedName> | undefined)?.next != null && error === undefined
  return {
    data: pages.at(-1),
    error,
    pages,
    rows: (pages as Output<PagedName>[]).flatMap(({ results }) => results) as Row<N>[],
    isLoading,
    more: hasMore ? () => setEarlier({ key, pages }) : null,
  }
}

type Right = Input<'access.may'>['rights'][number]

/** Whether the user has all these rights. It is false until the server has answered, so that no button flashes up. */
export function useMay(...rights: Right[]): boolean {
  const { isReadOnly, needsLogin } = state.session!
  const { data } = useCall('access.may', needsLogin && !isReadOnly ? { rights } : null)
  return !isReadOnly && (!needsLogin || (data?.every(Boolean) ?? false))
}
