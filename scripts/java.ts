// `npm run build:java` writes the content of the server's Maven artifacts to dist/java, for `mvn -f java install`. The
// arguments are platforms; the default is that of this machine.
import { join, relative } from 'node:path'
import { PLATFORMS } from './archives/platforms.ts'
import { THIS_PLATFORM, writeJavaServers } from './build/java-servers.ts'

const root = join(import.meta.dirname, '..')
const named = process.argv.length > 2 ? [...new Set(process.argv.slice(2))] : [THIS_PLATFORM]
const unknown = named.find((name) => !PLATFORMS.has(name))
if (unknown !== undefined) {
  console.error(`unknown platform ${unknown}; choose from ${[...PLATFORMS.keys()].join(', ')}`)
  process.exit(2)
}

const target = join(root, 'dist', 'java')
await writeJavaServers(root, target, named)
console.log(`${relative(root, target)}: ${named.join(', ')}. Now run: mvn -f java install`)
