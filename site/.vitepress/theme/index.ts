import { onContentUpdated, type Theme } from 'vitepress'
import DefaultTheme from 'vitepress/theme'
import { MermaidDiagram } from './mermaid-diagram.ts'
import './style.css'

const NAVIGATION_BAR_PX = 64

function revealCurrentLink(): void {
  const sidebar = document.querySelector('.VPSidebar')
  const link = sidebar?.querySelector('.is-active > .item')
  if (!sidebar || !link) return
  const { top, bottom } = link.getBoundingClientRect()
  if (top < NAVIGATION_BAR_PX || bottom > innerHeight) sidebar.scrollTop += top - innerHeight / 2
}

export default {
  extends: DefaultTheme,
  setup() {
    onContentUpdated(() => requestAnimationFrame(revealCurrentLink))
  },
  enhanceApp({ app }) {
    app.component('MermaidDiagram', MermaidDiagram)
  },
} satisfies Theme
