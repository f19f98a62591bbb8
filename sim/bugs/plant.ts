// Plants a bug: changes the source of one module while it is loaded, to show that the simulator finds the mistake. It is
// loaded before the product with `node --import`. The product contains none of this.
import { registerHooks } from 'node:module'
import { fileURLToPath } from 'node:url'
import { BUGS } from './catalogue.ts'

/** The environment variable with the name of the bug. */
const BUG_VARIABLE = 'APOGEE_SIM_BUG'

const name = process.env[BUG_VARIABLE]
const bug = BUGS.find((one) => one.name === name)
if (bug === undefined) throw new Error(`no planted bug is named ${name}`)

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    const isIt = url.startsWith('file:') && fileURLToPath(url).endsWith(`/${bug.file}`)
    if (!isIt) return loaded
    const source = Buffer.from(loaded.source as Uint8Array).toString()
    if (!source.includes(bug.find)) throw new Error(`${bug.name}: ${bug.file} has changed`)
    return { ...loaded, source: source.replace(bug.find, () => bug.replace) }
  },
})
