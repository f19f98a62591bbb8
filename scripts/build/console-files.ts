// Builds the pages of the console from packages/console/web.
import { readdirSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { rolldown } from 'rolldown'

/** The libraries in the pages, whose licences must travel with them. */
const LIBRARIES = ['preact', 'uplot']

/** Returns the text of each file below /console/, by its name. */
export async function consoleFiles(root: string): Promise<Record<string, string>> {
  const web = join(root, 'packages', 'console', 'web')
  const { resolve } = createRequire(join(web, 'main.tsx'))
  const read = (...path: string[]): string => readFileSync(join(...path), 'utf8')
  const folderOf = (name: string): string => dirname(resolve(`${name}/package.json`))
  const build = await rolldown({
    input: join(web, 'main.tsx'),
    platform: 'browser',
    transform: { target: 'es2022' },
    onLog: (level, log) => {
      if (level === 'warn') throw new Error(log.message)
    },
  })
  const { output } = await build.generate({ format: 'esm', minify: true })
  const styles = readdirSync(join(web, 'styles')).sort()
  return {
    'index.html': read(web, 'index.html'),
    'icon.svg': read(web, 'icon.svg'),
    'app.js': output[0].code,
    'app.css': [
      read(folderOf('uplot'), 'dist', 'uPlot.min.css'),
      ...styles.map((name) => read(web, 'styles', name)),
    ].join('\n'),
    'licenses.txt': LIBRARIES.map((name) => `${name}\n\n${read(folderOf(name), 'LICENSE')}`).join(
      '\n\n',
    ),
  }
}
