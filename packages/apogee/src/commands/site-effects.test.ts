import { deepEqual, doesNotMatch, match } from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { adminCommands, commandKey, SITE_EFFECTS } from '@apogee/admin'
import { NOUNS } from '../cli/nouns.ts'
import { allCommands } from '../testing/all-commands.ts'
import { runCli } from '../testing/run-cli.ts'
import { declaresSiteEffect } from './site-effects.ts'

test('every command declares its effect on the other site', async () => {
  const keyOf = (name: string): string => {
    const found = adminCommands.find((one) => `admin ${one.name}` === name)
    return found === undefined ? name : commandKey(found)
  }
  const keys = (await allCommands())
    .filter(({ command, words }) => command.commands.length === 0 || NOUNS[words[0]!]?.isServer)
    .map(({ words }) => keyOf(words.join(' ')))
    .filter((key) => key !== 'cluster')
  deepEqual(
    keys.filter((key) => !SITE_EFFECTS.has(key) && !declaresSiteEffect(key)),
    [],
  )
  deepEqual(
    [...SITE_EFFECTS.keys()].filter((key) => !keys.includes(key)),
    [],
  )
})

test('access enable reports the other site if a configuration file or its store refers to one', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'apogee-sites-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const enable = async (name: string, setting = '', site = {}): Promise<string> => {
    const [conf, store] = [join(folder, name, 'broker.conf'), join(folder, name, 'store')]
    mkdirSync(join(store, 'config'), { recursive: true })
    writeFileSync(join(store, 'config', 'site.json'), JSON.stringify(site, null, '\t'))
    writeFileSync(conf, `brokerName=broker-a\nstorePathRootDir=${store}\n${setting}\n`)
    return (await runCli(['access', 'enable', '-c', conf, '--no-context'])).err
  }
  doesNotMatch(await enable('alone'), /other site/)
  match(await enable('standby', 'standbyOf=a:9876'), /other site .*standby status -n a:9876`/)
  match(await enable('primary', '', { otherSites: ['b:1;b:2'] }), /status -n 'b:1;b:2'`/)
})
