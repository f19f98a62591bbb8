// The frame of a chart. It has its own background, because the theme of a page that embeds it can differ from the color
// scheme that the image sees.
const WIDTH = 760
export const MARGIN = 16
export const LINE = 22

const STYLE = `<style>
svg { font: 13px system-ui, sans-serif; fill: #1f2328 }
.page { fill: #fff } .ours { fill: #4493f8 } .peer { fill: #afb8c1 } path { stroke: #1f2328 }
@media (prefers-color-scheme: dark) {
  svg { fill: #e6edf3 } .page { fill: #0d1117 } .ours { fill: #1f6feb } .peer { fill: #59636e } path { stroke: #e6edf3 }
}
</style>`

export function svg(title: string, height: number, parts: readonly string[]): string {
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" role="img" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}">`,
    `<title>${title}</title>`,
    STYLE,
    '<rect class="page" width="100%" height="100%" rx="6"/>',
    ...parts,
    '</svg>\n',
  ].join('\n')
}
