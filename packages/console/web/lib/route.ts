// Every view has an address behind the #, so that no server or proxy sees what somebody searches for.
import { update } from './state.ts'

export type Params = Record<string, string | number | null | undefined>

export function currentRoute(): { path: string[]; params: URLSearchParams } {
  const [, path = '', query] = /^#?\/?([^?]*)\??(.*)$/s.exec(location.hash) ?? []
  // Unlike decodeURIComponent, this does not throw for an address that was typed by hand.
  const decode = (part: string): string =>
    new URLSearchParams(`p=${part.replaceAll('+', '%2B')}`).get('p')!
  return { path: path.split('/').filter(Boolean).map(decode), params: new URLSearchParams(query) }
}

/** Returns a parameter of the current view; undefined when it is missing or empty. */
export function param(name: string): string | undefined {
  return currentRoute().params.get(name) || undefined
}

export function numberParam(name: string): number | undefined {
  const text = param(name)
  return text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : undefined
}

export function href(path: readonly string[], params: Params = {}): string {
  const given = Object.entries(params).filter(([, value]) => (value ?? '') !== '')
  const query = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString()
  return `#/${path.map(encodeURIComponent).join('/')}${query === '' ? '' : `?${query}`}`
}

/** Returns the address of the current view with other values of some parameters. */
export function hrefWith(change: Params): string {
  const { params, path } = currentRoute()
  return href(path, { ...Object.fromEntries(params), ...change })
}

/** Shows another view without an entry in the browser's history. */
function replaceRoute(address: string): void {
  history.replaceState(null, '', address)
  update()
}

export function setParams(change: Params): void {
  replaceRoute(hrefWith(change))
}

export function messageHref({
  brokerName,
  offsetMsgId,
}: {
  brokerName: string
  offsetMsgId: string
}): string {
  return href(['messages', brokerName, offsetMsgId], { type: param('type') })
}
