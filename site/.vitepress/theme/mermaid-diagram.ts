// Draws a diagram in the browser. Its source is shown until then, and if drawing fails.
import scriptUrl from '@mermaid-js/tiny/dist/mermaid.tiny.js?url'
import { useData } from 'vitepress'
import { defineComponent, h, onMounted, ref, watch } from 'vue'

declare const mermaid: {
  initialize(options: object): void
  render(id: string, source: string): Promise<{ svg: string }>
}

let loading: Promise<unknown> | undefined
let diagramCount = 0

function loadMermaid(): Promise<unknown> {
  loading ??= new Promise((resolve, reject) => {
    const script = document.createElement('script')
    script.src = scriptUrl
    script.addEventListener('load', resolve)
    script.addEventListener('error', () => reject(new Error(`cannot load ${scriptUrl}`)))
    document.head.append(script)
  })
  return loading
}

export const MermaidDiagram = defineComponent({
  props: { source: { type: String, required: true } },
  setup(props) {
    const { isDark } = useData()
    const svg = ref('')

    async function draw(): Promise<void> {
      await loadMermaid()
      mermaid.initialize({
        startOnLoad: false,
        suppressErrorRendering: true,
        theme: isDark.value ? 'dark' : 'neutral',
        flowchart: { nodeSpacing: 24 },
      })
      diagramCount++
      const result = await mermaid.render(`diagram-${diagramCount}`, props.source)
      svg.value = result.svg
    }

    onMounted(draw)
    watch(isDark, draw)
    return () => {
      if (svg.value === '') return h('pre', { class: 'diagram' }, props.source)
      return h('div', { class: 'diagram', innerHTML: svg.value })
    }
  },
})
