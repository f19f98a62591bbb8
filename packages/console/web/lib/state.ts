// The state that all pages share. A change of it draws the whole console again, which Preact makes cheap.
import type { SessionView } from '../../src/api/views.ts'

export interface Preferences {
  language: 'en' | 'zh'
  theme: 'system' | 'light' | 'dark'
  zone: 'local' | 'utc'
  descriptorSet?: { name: string; base64: string; types: readonly string[] }
}

const STORAGE_KEY = 'apogee-console'

export const state = {
  /** Null until the server has answered. */
  session: null as SessionView | null,
  /** Counts the changes that this page has made to the cluster. Everything that is shown is read again after each. */
  changes: 0,
  /** The outcome of the last change. */
  toast: '',
  /** Why the answers on display are incomplete, by the signal of the component that shows each. */
  partial: new Map<AbortSignal, { call: string; messages: readonly string[] }>(),
  preferences: storedPreferences(),
}

/** The NameServers that the console queries; empty before login. */
export function ownNameServers(): readonly string[] {
  return state.session?.cluster?.nameservers ?? []
}

export const events = new EventTarget()

export function update(change: Partial<typeof state> = {}): void {
  Object.assign(state, change)
  events.dispatchEvent(new Event('change'))
}

export function prefer(change: Partial<Preferences>): void {
  update({ preferences: { ...state.preferences, ...change } })
  try {
    localStorage.setItem(STORAGE_KEY, JSON.stringify(state.preferences))
  } catch {
    // The browser forbids storage, so the choice lasts until the page is closed.
  }
}

function storedPreferences(): Preferences {
  const language = navigator.language.startsWith('zh') ? 'zh' : 'en'
  const defaults: Preferences = { language, theme: 'system', zone: 'local' }
  try {
    return { ...defaults, ...(JSON.parse(localStorage.getItem(STORAGE_KEY) ?? '{}') as object) }
  } catch {
    return defaults
  }
}
