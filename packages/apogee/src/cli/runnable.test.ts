import { equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { commandWords, runnable } from './runnable.ts'
import { startProblem } from './start-problem.ts'

test('a command in a hint asks the cluster that was asked, and has the name of the program as it was called', () => {
  const hint = '`apogee topic list` shows them, `apogee start` starts one'
  const environment = {}
  equal(runnable(hint, { environment, words: ['topic', 'route', 'x'] }), hint)
  const words = ['topic', 'route', 'x', '-n', '10.0.0.1:9876;10.0.0.2:9876']
  equal(
    runnable(hint, { environment, words }),
    "`apogee topic list -n '10.0.0.1:9876;10.0.0.2:9876'` shows them, `apogee start` starts one",
  )
  equal(
    runnable(hint, { environment: { npm_command: 'exec' }, words: ['doctor', '--context=prod'] }),
    '`npx apogee topic list --context prod` shows them, `npx apogee start` starts one',
  )
  equal(
    runnable('`apogee topic route TOPIC` shows it', { environment, words: ['tail', '%DLQ%a|b'] }),
    "`apogee topic route '%DLQ%a|b'` shows it",
  )
  for (const local of [
    '`apogee cluster status`',
    '`apogee broker -c x`',
    '`apogee context use a`',
  ]) {
    equal(runnable(local, { environment, words }), local)
  }
})

test('help is asked of the command, not of its words', () => {
  equal(commandWords(['topic', 'create', 'x', '-r', '4']), 'topic create')
  equal(commandWords(['tail', 'orders']), 'tail')
  equal(commandWords(['topic', '--help']), 'topic')
  equal(commandWords(['-V']), '')
})

test('a port or store in use comes with the command that starts beside it', () => {
  const cause = { code: 'EADDRINUSE', address: '127.0.0.1', port: 9876 }
  const taken = Object.assign(new Error('no'), { code: 'REMOTING_BIND_FAILED', cause })
  const words = ['start', '--store', 'a b', '--set', 'x=y z', '--port=10911']
  const problem = startProblem(taken, { words })!
  equal(problem.message, 'port 9876 on 127.0.0.1 is in use by another program')
  match(problem.hint, /`apogee start --set 'x=y z' --namesrv-port 0 --port 0 --store store-2`/)
  const vip = Object.assign(new Error('cannot listen (the VIP channel)'), { cause })
  match(startProblem(vip, { words })!.message, /VIP channel port of this broker, listenPort - 2$/)
  const locked = Object.assign(new Error('a b is in use'), { code: 'STORE_LOCKED' })
  match(
    startProblem(locked, { words })!.hint,
    /`apogee start --set 'x=y z' --port=10911 --store store-2`/,
  )
  equal(startProblem(taken, { words: ['topic', 'list'] }), null)
  equal(startProblem(new Error('other'), { words }), null)
})

test('a command for another site keeps its NameServers, and gets the keys and certificates', () => {
  const words = ['doctor', '-n', 'a:9876', '--context', 'prod', '--tls-ca=ca.pem']
  equal(
    runnable('`apogee doctor -n b:9876`, or `apogee standby forget`', { environment: {}, words }),
    '`apogee doctor -n b:9876 --context prod --tls-ca ca.pem`, or `apogee standby forget -n a:9876 --context prod --tls-ca ca.pem`',
  )
})
