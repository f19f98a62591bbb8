// Ranks a reference entry first when the query is its name. A whole heading or query becomes an additional term that
// starts with "=". The functions are sent to the browser as text, so they cannot refer to anything outside themselves.
import type { DefaultTheme } from 'vitepress'

export const miniSearch: DefaultTheme.LocalSearchOptions['miniSearch'] = {
  options: {
    // A query has no field.
    tokenize: (text, field) => {
      const words = text.split(/[\s\p{P}]+/u)
      if (field !== undefined && field !== 'title') return words
      const whole = text.trim()
      const name = whole.replace(/^(?:apogee admin|apogee|mqadmin) | \(\w+\)$/, '')
      const names = new Set([`=${whole}`, `=${name}`])
      // "max message size" finds maxMessageSize, but "topic list" must not find mqadmin's topicList.
      if (field === 'title' && whole.startsWith(name)) {
        names.add(`=${name.replaceAll(/(?<=[a-z])(?=[A-Z])/g, ' ')}`)
      }
      return [...words, ...names]
    },
  },
  searchOptions: {
    boost: { title: 4, text: 2, titles: 1 },
    prefix: (term) => !term.startsWith('='),
    fuzzy: (term) => (term.startsWith('=') ? false : 0.2),
    boostDocument: (id: string, term, stored) => {
      const { title, titles } = stored as { title: string; titles: string[] }
      // On these pages, only the headings of entries start in lowercase.
      const isEntry =
        /\/reference\/(?:configuration|settings-without-effect|logs|attributes|commands|mqadmin)\./.test(
          id,
        ) && /^[a-z]/.test(title)
      if (!isEntry) return 1
      const weight = titles.includes('Settings with no effect') ? 0.2 : 0.7
      return term.startsWith('=') ? weight * 1000 : weight
    },
  },
}
