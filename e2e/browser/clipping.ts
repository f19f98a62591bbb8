import type { Page } from 'playwright-core'

/** Elements whose content would overlap a neighbor. Those that hide their overflow are found by their style. */
const BOXES = 'td, th, dt, dd, button, .badge, .notice, .card, .node-head'
/** Content that is meant to scroll, or to show only its beginning. */
const EXEMPT = 'input, textarea, select, svg, .chart, .chart *, pre.hex, .preview'

const FIND_CLIPPED = `(async () => {
  // Tables and charts adapt to a new window size within two frames.
  for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame)
  const found = document.documentElement.scrollWidth > innerWidth ? ['the page'] : []
  for (const element of document.querySelectorAll('main *:not(${EXEMPT})')) {
    if (!element.checkVisibility({ opacityProperty: true })) continue
    const { overflowX, overflowY, textOverflow } = getComputedStyle(element)
    if (overflowX === 'visible' && !element.matches('${BOXES}')) continue
    if (textOverflow === 'ellipsis' && element.title === element.textContent) continue
    const frame = element.matches('td') ? element.closest('.scroll') : document.documentElement
    const hidden = Math.max(
      element.scrollWidth - element.clientWidth,
      overflowY === 'hidden' ? element.scrollHeight - element.clientHeight : 0,
      element.getBoundingClientRect().right - frame.getBoundingClientRect().right,
    )
    const name = [element.localName, ...element.classList].join('.')
    if (hidden > 1) found.push(name + ' by ' + Math.round(hidden) + ' px: ' + element.textContent.slice(0, 40))
  }
  return found
})()`

/** Lists the elements that are cut off, overflow or need horizontal scrolling. An ellipsis with a tooltip is allowed. */
export function findClipped(page: Page): Promise<string[]> {
  return page.evaluate<string[]>(FIND_CLIPPED)
}
