// Builds the manual as a static site in site/dist. `--base /manual/` builds it for hosting below that path.
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { deadLinks } from './site/dead-links.ts'
import { stagePages } from './site/stage.ts'
import { installTools } from './test/install-tools.ts'
import { mustRun } from './test/must-run.ts'

const root = join(import.meta.dirname, '..')
const site = join(root, 'site')
const { base } = parseArgs({ options: { base: { type: 'string', default: '/' } } }).values
if (!base.startsWith('/') || !base.endsWith('/')) {
  console.error(`--base must start and end with a slash, got ${base}`)
  process.exit(2)
}

stagePages(root, join(site, 'pages'))
installTools(site)
const generator = join(site, 'node_modules/vitepress/bin/vitepress.js')
mustRun([process.execPath, generator, 'build', site], { ...process.env, APOGEE_SITE_BASE: base })

const dead = deadLinks(join(site, 'dist'), base)
if (dead.length > 0) {
  console.error(`The site has dead links:\n${dead.join('\n')}`)
  process.exit(1)
}
console.log('Built site/dist. View it with `npm run site:preview`.')
