import { chinese } from './chinese.ts'
import { state } from './state.ts'

/** A text of the pages. Its English form is its key, so the compiler finds each text that has no translation. */
export type Text = keyof typeof chinese

/** Translates a text. `{name}` stands for a value, and `{name|one|many}` for a word that depends on a number. */
export function t(text: Text, values: Readonly<Record<string, string | number>> = {}): string {
  const template = state.preferences.language === 'zh' ? chinese[text] : text
  return template.replace(
    /\{(\w+)(?:\|([^|}]*)\|([^}]*))?\}/g,
    (_, name: string, one?: string, many?: string) => {
      const value = values[name] ?? ''
      if (one !== undefined) return value === 1 ? one : many!
      return typeof value === 'number' ? value.toLocaleString('en-US') : value
    },
  )
}
