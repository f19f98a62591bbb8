import { render } from 'preact'
import { App } from './app.tsx'
import { phoneScreen } from './lib/layout.ts'
import { currentRoute } from './lib/route.ts'
import { events, state, update } from './lib/state.ts'

const root = document.body.appendChild(document.createElement('div'))

function draw(): void {
  const { language, theme } = state.preferences
  document.documentElement.lang = language === 'zh' ? 'zh-CN' : 'en'
  document.documentElement.dataset['theme'] = theme
  render(<App />, root)
}

let shownPath = currentRoute().path.join('/')
addEventListener('hashchange', () => {
  update()
  const path = currentRoute().path.join('/')
  if (path === shownPath) return
  shownPath = path
  // The focus moves as it would with a new document, so that a screen reader says where it is.
  document.querySelector('h1')?.focus({ preventScroll: true })
  scrollTo(0, 0)
})

addEventListener('keydown', (event) => {
  const isTyping = (event.target as Element).closest('input, textarea, select, dialog') !== null
  if (event.key !== '/' || isTyping || event.ctrlKey || event.metaKey) return
  event.preventDefault()
  const field = document.querySelector<HTMLElement>('main input') ?? document.querySelector('input')
  field?.focus()
})

matchMedia('(prefers-color-scheme: dark)').addEventListener('change', draw)
phoneScreen.addEventListener('change', draw)
events.addEventListener('change', draw)
draw()
