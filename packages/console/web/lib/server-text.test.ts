import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { adminCommands } from '@apogee/admin'
import { shellWord } from '@apogee/base'
import { nameServerOption, pasteable, textParts, withStandbyNames } from './server-text.ts'

test('every command that contacts a cluster gets the NameServers', () => {
  const paths = adminCommands.flatMap(({ path }) => path?.join(' ') ?? [])
  for (const words of [...paths, 'doctor', 'tail orders', 'backup --to DIR', 'access status'])
    equal(pasteable(`apogee ${words}`, ['b:1']), `apogee ${words} -n b:1`)
})

test('local commands, other programs and commands for another site stay as they are', () => {
  for (const command of [
    'apogee start --secure',
    'apogee namesrv',
    'apogee broker -c broker.conf',
    'apogee cluster start --detach',
    'apogee store check DIR',
    'apogee access enable -c broker.conf',
    'apogee doctor -n a:1',
    'apogee standby switch --namesrvAddr=a:1 --accept-loss',
    'apogee doctor --context production',
    'kubectl get pods',
  ])
    equal(pasteable(command, ['b:1']), command)
  equal(pasteable('apogee doctor', []), 'apogee doctor')
})

test('NameServers are quoted as in the CLI', () => {
  for (const list of [['b:1'], ['b:1', 'b:2'], ['[::1]:9876'], ["it's:1"]])
    equal(nameServerOption(list), `-n ${shellWord(list.join(';'))}`)
})

test('a standby gets a readable name, except in code', () => {
  deepEqual(
    textParts('east/1000000 and east/1000002: `apogee broker status east/1000000`', ['b:1']),
    ['east (standby) and east (standby 2): ', 'apogee broker status east/1000000 -n b:1', ''],
  )
  for (const text of ['east/1', 'east/n0', 'east/10000000', '/store/queues/1000000'])
    equal(withStandbyNames(text, 'standby'), text)
})
