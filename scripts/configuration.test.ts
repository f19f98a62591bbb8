import { doesNotMatch, equal, match, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { ConfigTable, inertKeys, usedKeys } from '@apogee/remoting'
import { escapeText } from './configuration/entry.ts'
import {
  configurationPage,
  differingDefaults,
  inertSettingsPage,
  replaceGenerated,
} from './configuration/page.ts'

const keys = {
  port: { type: 'int', default: 1, max: 9, help: 'Clients connect to it.' },
  waitMs: {
    type: 'int',
    default: 5,
    unit: 'ms',
    apache: 7,
    why: 'It is quicker.',
    reloadable: true,
    help: 'It waits.',
  },
  peersMax: { type: 'int', default: 3, own: true, why: 'It saves memory.', help: 'It limits.' },
} as const
const table = new ConfigTable([
  ...usedKeys('Ports', keys),
  ...inertKeys('ignored', 'There are no threads.', [['threads', 'int', 4]]),
])
const files = [{ name: 'a.conf', server: 'broker', table }]

test('each setting has a heading, and those with no effect have their own page', () => {
  const page = configurationPage([...files, { name: 'b.conf', server: 'proxy', table }], {})
  match(
    page,
    /### Ports\n\n#### port\n\nClients connect to it\.\n\n- Default: `1`\n- Values: 0 to 9\n.* restart\n/,
  )
  match(page, /- Default: `5` ms \(Apache: `7` ms\)\n.*\n- Takes effect: immediately\n/)
  doesNotMatch(page, /threads/)
  match(inertSettingsPage(files), /#### threads\n\nNo effect\. There are no threads\./)
  match(page, /#### port \(proxy\)\n/)
})

test('the reference opens with the essential settings, which must have an effect', () => {
  const page = configurationPage(files, { waitMs: 'Wait longer.' })
  match(page.split('\n## ')[1]!, /\| \[`waitMs`\]\(#waitms\) \| `5` ms \| Wait longer\. \|/)
  throws(() => configurationPage(files, { threads: 'Add threads.' }), /threads has no effect/)
})

test('help text is not interpreted as Markdown or as a template', () => {
  equal(escapeText('<a> * `<b>` {{c}}'), '\\<a> \\* `<b>` `{{c}}`')
})

test('defaults that differ go between the two comments of their page', () => {
  const text = differingDefaults(files)
  match(text, /\| `waitMs` \| broker \| `7` ms \| `5` ms \| It is quicker\. \|/)
  doesNotMatch(text, /port/)
  const page = 'a\n<!-- x: made -->\nold\n<!-- end of x -->\nb\n'
  equal(replaceGenerated(page, 'x', 'new'), 'a\n<!-- x: made -->\n\nnew\n<!-- end of x -->\nb\n')
  throws(() => replaceGenerated(page, 'y', 'new'), /no place for y/)
})

test('the table of differing defaults omits settings that Apache does not have', () => {
  doesNotMatch(differingDefaults(files), /peersMax/)
})
