import type { Calls } from '../../src/api/contract.ts'
import { state, update } from './state.ts'

/** A value as it arrives in JSON. */
type Wire<T> =
  T extends ReadonlyMap<string, infer Value>
    ? Readonly<Record<string, Wire<Value>>>
    : T extends object
      ? { readonly [Key in keyof T]: Wire<T[Key]> }
      : T

export type Name = keyof Calls
/** JSON leaves out the members that are undefined. */
export type Input<N extends Name> = {
  [Key in keyof Calls[N]['input']]:
    | Calls[N]['input'][Key]
    | (object extends Pick<Calls[N]['input'], Key> ? undefined : never)
}
export type Output<N extends Name> = Wire<
  Calls[N]['output'] extends AsyncIterable<infer Line> ? Line : Calls[N]['output']
>
/** A row of a list that a call returns. */
export type Row<N extends Name> =
  Output<N> extends { results: readonly (infer One)[] } | readonly (infer One)[] ? One : never

export type Message = Output<'search.at'>
export type Problem = Output<'topics.delete'>['problems'][number]

export class CallError extends Error {
  readonly code: string
  readonly hint: string | null

  constructor({ code, hint, message }: { code: string; message: string; hint?: string | null }) {
    super(message)
    this.code = code
    this.hint = hint ?? null
  }
}

/** Rejects with a CallError. */
export async function call<N extends Name>(
  name: N,
  input: Input<N>,
  signal?: AbortSignal,
): Promise<Output<N>> {
  try {
    return (await (await post(name, input, signal)).json()) as Output<N>
  } catch (error) {
    throw callError(error)
  }
}

/** Yields the lines of a call that answers with several. */
export async function* lines<N extends Name>(
  name: N,
  input: Input<N>,
  signal: AbortSignal,
): AsyncGenerator<Output<N>> {
  const reader = (await post(name, input, signal))
    .body!.pipeThrough(new TextDecoderStream())
    .getReader()
  let rest = ''
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    const parts = (rest + read.value).split('\n')
    rest = parts.pop()!
    for (const part of parts) {
      const line = JSON.parse(part) as { error?: CallError }
      if (line.error !== undefined) throw new CallError(line.error)
      yield line as Output<N>
    }
  }
}

export function callError(error: unknown): CallError {
  if (error instanceof CallError) return error
  return new CallError({ code: 'CONSOLE_UNREACHABLE', message: (error as Error).message })
}

function notePartial(name: Name, signal: AbortSignal, header: string | null): void {
  if (!state.partial.has(signal)) {
    if (header === null) return
    signal.addEventListener('abort', () => state.partial.delete(signal) && update())
  }
  state.partial.set(signal, {
    call: name,
    messages: header === null ? [] : decodeURI(header).split('\n'),
  })
  update()
}

async function post(
  name: Name,
  input: object,
  signal: AbortSignal | null = null,
): Promise<Response> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(`../api/${name}`, {
    method: 'POST',
    headers,
    body: JSON.stringify(input),
    signal,
  })
  if (signal?.aborted === false) notePartial(name, signal, response.headers.get('apogee-partial'))
  if (response.ok) return response
  const isOurs = response.headers.get('content-type')?.startsWith('application/json') === true
  if (!isOurs) throw new Error(`HTTP ${response.status}`)
  const error = new CallError(((await response.json()) as { error: CallError }).error)
  if (error.code === 'CONSOLE_LOGIN_NEEDED' && state.session !== null) {
    update({ session: { ...state.session, needsLogin: true, user: null, cluster: null } })
  }
  throw error
}
