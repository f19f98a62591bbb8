// Layout decisions that CSS cannot make.

export const phoneScreen = matchMedia('(max-width: 40rem)')

const TABLE_LAYOUTS = ['full', 'compact', 'stacked']

/**
 * Sets `data-layout` on a table's frame to the first layout that fits, until the returned function is called. Only a
 * resized window restores an earlier layout, so that a refreshing table does not alternate between two.
 */
export function keepTableFitted(frame: HTMLElement): () => void {
  let windowWidth = innerWidth
  let level = 0
  const fit = (): void => {
    if (windowWidth !== innerWidth) level = 0
    windowWidth = innerWidth
    frame.dataset['layout'] = TABLE_LAYOUTS[level]
    while (frame.scrollWidth > frame.clientWidth && level < TABLE_LAYOUTS.length - 1) {
      level++
      frame.dataset['layout'] = TABLE_LAYOUTS[level]
    }
  }
  let request = 0
  // Browsers report an error if this callback itself resizes the frame.
  const sizes = new ResizeObserver(() => {
    request = requestAnimationFrame(fit)
  })
  const contents = new MutationObserver(fit)
  sizes.observe(frame)
  contents.observe(frame, { subtree: true, childList: true, characterData: true })
  fit()
  return () => {
    cancelAnimationFrame(request)
    sizes.disconnect()
    contents.disconnect()
  }
}
