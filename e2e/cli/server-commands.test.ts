import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { ApogeeProcess, runToEnd, testFolder } from 'apogee/testing'

test('every help fits 80 columns and has an example', async () => {
  for (const command of [
    [],
    ['start'],
    ['namesrv'],
    ['broker'],
    ['proxy'],
    ['config'],
    ['config', 'check'],
  ]) {
    const { code, text } = await runToEnd([...command, '--help'])
    equal(code, 0)
    match(text, /Examples?:\n {2}apogee /, command.join(' '))
    for (const line of text.split('\n')) ok(line.length <= 80, `${command.join(' ')}: ${line}`)
  }
})

test('a slip of the pen is a usage error, and what was probably meant is named', async () => {
  const command = await runToEnd(['brokr'])
  equal(command.code, 2)
  match(command.text, /Did you mean broker\?/)
  const option = await runToEnd(['namesrv', '--prot', '1'])
  equal(option.code, 2)
  match(option.text, /Did you mean --port\?/)
  equal((await runToEnd(['broker', '--port', '70000'])).code, 2)
})

test('config check tells file, line, key and what was meant, and ends with 3 when it matters', async (t) => {
  const path = join(testFolder(t), 'broker.conf')
  writeFileSync(path, 'brokerName=a\n\nbrokerNmae = b\nsendMessageThreadPoolNums=4\n')
  const good = await runToEnd(['config', 'check', path])
  equal(good.code, 0)
  const unknown = 'brokerNmae=b: unknown setting (did you mean brokerName?) [CONFIG_UNKNOWN_KEY]'
  ok(good.text.includes(`${path}:3: warning: ${unknown}\n`), good.text)
  match(good.text, /broker\.conf:4: info: sendMessageThreadPoolNums=4: .* \[CONFIG_KEY_IGNORED\]/)
  equal((await runToEnd(['config', 'check', path, '--strict'])).code, 3)
  writeFileSync(path, 'listenPort=many\n')
  const bad = await runToEnd(['config', 'check', path])
  equal(bad.code, 3)
  match(bad.text, /:1: error: listenPort=many: must be an integer/)
})

test('-p, -m and --print-config=json print the configuration with where it came from', async (t) => {
  const path = join(testFolder(t), 'broker.conf')
  writeFileSync(path, 'brokerName=a\n')
  const args = ['broker', '-c', path, '--port', '1234']
  const all = await runToEnd([...args, '-p'])
  ok(all.text.includes('\nlistenPort=1234\n'))
  ok(all.text.includes('\nmaxTopicLength=127\n'))
  const important = await runToEnd([...args, '-m'])
  ok(important.text.includes('\nbrokerName=a\n'))
  ok(!important.text.includes('maxTopicLength'))
  const json = await runToEnd([...args, '--print-config=json'])
  const values = JSON.parse(json.text) as Record<string, { value: string; from: string }>
  deepEqual(values['listenPort'], { value: '1234', from: '--port' })
  deepEqual(values['brokerName'], { value: 'a', from: `${path}:1` })
  equal(values['maxTopicLength']?.from, 'default')
})

test('every view of a configuration reports the errors of a start', async (t) => {
  const path = join(testFolder(t), 'broker.conf')
  writeFileSync(path, 'brokerClusterName="prod"\n')
  const json = await runToEnd(['broker', '-c', path, '--print-config=json'])
  equal(json.code, 3)
  match(json.text, /:1: error: brokerClusterName="prod": .* remove them/)
  match(json.text, /"value": "DefaultCluster",\s+"from": "default"/)
  for (const args of [
    ['namesrv', '--set', 'listenPort=many', '-m'],
    ['proxy', '-n', 'a:9876', '--set', 'grpcServerPort=many', '-p'],
    ['proxy', '--proxy-mode', 'local', '--broker-config-path', path, '-p'],
    ['broker', '--tls-cert', 'without-key.pem', '-p'],
  ]) {
    const { code, text } = await runToEnd(args)
    equal(code, 3, args.join(' '))
    match(text, /error: .*\[CONFIG_BAD_VALUE\]/)
  }
  equal((await runToEnd(['broker', '--print-config', path])).code, 2)
})

test('--print-log-end shows the log of a broker that is stopped', async (t) => {
  const args = ['broker', '--port', '0', '--store', join(testFolder(t), 'store')]
  const ask = [...args, '--print-log-end']
  match((await runToEnd(ask)).text, /no broker has used this store \[STORE_NOT_FOUND\]/)
  const run = await ApogeeProcess.serve(t, args)
  const asked = await runToEnd(ask)
  equal(asked.code, 1)
  match(asked.text, /stop the broker first/)
  run.kill('SIGTERM')
  await run.ended
  const { code, text } = await runToEnd(ask)
  equal(code, 0)
  equal(text, 'lastTerm=none\nlogEnd=0\nlogBegin=0\naloneFrom=none\n')
})

test("RocketMQ's own names for the servers take RocketMQ's flags", async (t) => {
  const path = join(testFolder(t), 'broker.conf')
  writeFileSync(path, 'brokerName=a\n')
  const broker = await runToEnd(['-c', path, '-n', '10.0.0.1:9876', '-m'], 'mqbroker.js')
  equal(broker.code, 0)
  match(broker.text, /^brokerName=a$/m)
  match(broker.text, /^namesrvAddr=10\.0\.0\.1:9876$/m)
  const namesrv = await runToEnd(['-p'], 'mqnamesrv.js')
  match(namesrv.text, /^listenPort=9876$/m)
  match((await runToEnd(['-h'], 'mqnamesrv.js')).text, /run a NameServer/)
})

test("mqbroker and mqnamesrv take the long options of Apache's servers", async (t) => {
  const path = join(testFolder(t), 'a.conf')
  writeFileSync(path, 'brokerName=a\nlistenPort=1234\n')
  const addresses = ['--namesrvAddr', '10.0.0.1:9876']
  const some = await runToEnd(
    ['--configFile', path, ...addresses, '--printImportantConfig'],
    'mqbroker.js',
  )
  match(some.text, /^brokerName=a$/m)
  match(some.text, /^namesrvAddr=10\.0\.0\.1:9876$/m)
  const all = await runToEnd([`--configFile=${path}`, '--printConfigItem'], 'mqbroker.js')
  match(all.text, /^maxTopicLength=127$/m)
  match(all.text, /^listenPort=1234$/m)
  const namesrv = await runToEnd(['--configFile', path, '--printConfigItem'], 'mqnamesrv.js')
  match(namesrv.text, /^listenPort=1234$/m)
})

test('mqbroker --enable-proxy is a proxy in local mode with the file of the broker', async (t) => {
  const path = join(testFolder(t), 'broker.conf')
  writeFileSync(path, 'brokerName=a\n')
  const args = ['-n', 'a:9876', '--enable-proxy', '-c', path, '--print-config=json']
  const { code, text } = await runToEnd(args, 'mqbroker.js')
  equal(code, 0)
  const values = JSON.parse(text) as Record<string, { value: string }>
  equal(values['proxyMode']?.value, 'local')
  equal(values['namesrvAddr']?.value, 'a:9876')
  equal(values['brokerConfigPath']?.value, path)
})

test('a role that is not there yet ends the start with 3 and a code, in the log too', async () => {
  const { code, log } = await runToEnd([
    'broker',
    '--set',
    'enableControllerMode=true',
    '--log-format',
    'json',
  ])
  equal(code, 3)
  ok(log.some((line) => line['code'] === 'BROKER_ROLE_UNSUPPORTED'))
})

test('a broker that is asked for access control without a user does not start, and says how it would', async (t) => {
  const flags = ['--store', testFolder(t), '--log-format', 'json']
  const { code, log } = await runToEnd(['broker', '--set', 'authenticationEnabled=true', ...flags])
  equal(code, 3)
  const refusal = log.find((line) => line['code'] === 'ACCESS_NO_USERS')
  match(String(refusal?.['msg']), /authenticationEnabled=true: .*apogee access enable/)
})

test('a port that is taken ends the start with 1 and a code', async (t) => {
  const first = await ApogeeProcess.serve(t, ['namesrv', '--port', '0'])
  const second = await runToEnd(['namesrv', '--port', String(first.ports.namesrv)])
  equal(second.code, 1)
  match(second.text, /\[REMOTING_BIND_FAILED\]/)
})

test('a taken port in dLegerPeers is named as such, without a stack', async (t) => {
  const other = await ApogeeProcess.serve(t, ['namesrv', '--port', '0'])
  const peer = `127.0.0.1:${other.ports.namesrv}`
  const group = ['enableDLegerCommitLog=true', 'dLegerSelfId=n0', `dLegerPeers=n0-${peer}`]
  const words = ['broker', '--port', '0', '--store', join(testFolder(t), 'store')]
  const { code, text } = await runToEnd([...words, ...group.flatMap((one) => ['--set', one])])
  equal(code, 1)
  match(text, /this broker's entry in dLegerPeers, is in use \[RAFT_BIND_FAILED\]\n {2}hint: /)
  doesNotMatch(text, /\n {4}at /)
})
