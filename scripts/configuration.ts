// Writes the reference pages for settings, attributes and commands, and the table of different defaults in
// docs/operating/migrating.md. With --check it only reports whether a page is stale, and exits with 1 when one is.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { brokerConfigTable } from '@apogee/broker'
import { namesrvConfigTable } from '@apogee/namesrv'
import { proxyConfigTable } from '@apogee/proxy/config'
import { allCommands } from 'apogee/testing'
import { attributesPage } from './configuration/attributes-page.ts'
import { commandsPage, mqadminPage } from './configuration/command-pages.ts'
import { ESSENTIALS } from './configuration/essentials.ts'
import {
  type ConfigFile,
  configurationPage,
  differingDefaults,
  inertSettingsPage,
  replaceGenerated,
} from './configuration/page.ts'

const files: readonly ConfigFile[] = [
  { name: 'broker.conf', server: 'broker', table: brokerConfigTable },
  { name: 'namesrv.conf', server: 'NameServer', table: namesrvConfigTable },
  { name: 'rmq-proxy.json', server: 'proxy', table: proxyConfigTable },
]
const docs = join(import.meta.dirname, '..', 'docs')
const migrating = readFileSync(join(docs, 'operating/migrating.md'), 'utf8')
const commands = await allCommands()
const pages = new Map([
  ['reference/configuration.md', configurationPage(files, ESSENTIALS)],
  ['reference/settings-without-effect.md', inertSettingsPage(files)],
  ['reference/attributes.md', attributesPage()],
  ['reference/commands.md', commandsPage(commands)],
  ['reference/mqadmin.md', mqadminPage(commands)],
  [
    'operating/migrating.md',
    replaceGenerated(migrating, 'differing defaults', differingDefaults(files)),
  ],
])

for (const [name, page] of pages) {
  const path = join(docs, name)
  if (!process.argv.includes('--check')) writeFileSync(path, page)
  else if (!existsSync(path) || readFileSync(path, 'utf8') !== page) {
    console.error(`docs/${name} is stale: run npm run generate`)
    process.exitCode = 1
  }
}
