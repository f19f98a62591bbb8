// Runs the commands that scripts use most with Apache's mqadmin and with Apogee's, and compares the fields that awk sees.
import { equal, notEqual } from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { promisify } from 'node:util'
import { apogeeBin } from '../harness/builds.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { startMqadmin } from '../harness/java-client.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { endTarget, startTarget } from '../harness/start-target.ts'
import type { Target } from '../harness/target.ts'

const PROGRAM = join(apogeeBin, '../mqadmin.js')
const DECIMALS = /\d+\.\d+(?![.:\d])/g

interface Step {
  readonly line: string
  /** Text that changes between two runs, or that is a documented difference. */
  readonly masked?: RegExp
  /** Apache prints these lines in the order of a hash table. */
  readonly isUnordered?: boolean
}

const STEPS: readonly Step[] = [
  { line: 'updateTopic -c CLUSTER -t orders -r 2 -w 2', masked: /(?<=RW-,).*(?=order=)/g },
  { line: 'updateTopic -b BROKER -t %RETRY%billing -r 1 -w 1', masked: /(?<=RW-,).*/g },
  { line: 'updateSubGroup -c CLUSTER -g billing', masked: /(?<=consumeEnable=true).*/g },
  { line: 'sendMessage -t orders -p hello -k first -b NAME -i 0', masked: /[\dA-F]{32,}/g },
  { line: 'clusterList', masked: /\d+\.\d+(?![.:\d])(?:\(\S*ms\))?/g },
  { line: 'clusterList -m' },
  { line: 'topicList', isUnordered: true },
  { line: 'topicClusterList -t orders' },
  { line: 'topicRoute -t orders', masked: /(?<=\t)"?0"?:/g },
  { line: 'topicStatus -t orders', masked: DECIMALS },
  { line: 'allocateMQ -t orders -i a,b' },
  {
    line: 'resetOffsetByTime -g billing -t orders -s 0',
    masked: /(?<=topic\[orders\]).*/g,
    isUnordered: true,
  },
  { line: 'consumerProgress -g billing' },
  { line: 'consumerProgress -g billing -s true' },
  { line: 'consumerProgress' },
  { line: 'statsAll -t orders', masked: /(?<=\s)\d+\.\d+.*/g },
  { line: 'brokerStatus -b BROKER', masked: /(?<!brokerVersionDesc *):.*/g },
  { line: 'getBrokerConfig -b BROKER', isUnordered: true },
  { line: 'getNamesrvConfig', isUnordered: true },
  { line: 'updateBrokerConfig -b BROKER -k brokerName -v NAME' },
  { line: 'updateNamesrvConfig -k orderMessageEnable -v false' },
  { line: 'updateKvConfig -s space -k key -v value' },
  { line: 'wipeWritePerm -b NAME' },
  { line: 'addWritePerm -b NAME' },
  { line: 'cleanUnusedTopic -b BROKER' },
  { line: 'deleteSubGroup -b BROKER -g billing' },
  { line: 'deleteTopic -c CLUSTER -t orders' },
]

const dir = temporaryFolder('mqadmin-output')
let target: Target
let apache: ClientProgram

before(async () => {
  target = await startTarget({ dir })
  apache = await startMqadmin(target.namesrvAddr, dir)
})
after(async () => {
  await apache.stop()
  await endTarget(target)
})

function fieldsOf(output: string, { isUnordered, masked }: Step): string {
  const text = masked === undefined ? output : output.replace(masked, '?')
  const lines = text
    .trim()
    .split('\n')
    .map((line) => line.trim().replace(/\s+/g, ' '))
  return (isUnordered === true ? lines.toSorted() : lines).join('\n')
}

for (const step of STEPS) {
  test(step.line, async () => {
    const line = step.line
      .replace('CLUSTER', target.clusterName)
      .replace('BROKER', target.brokerAddr)
      .replace('NAME', target.brokerName)
    const [command, ...options] = line.split(' -')
    const args = Object.fromEntries(options.map((one) => [one.charAt(0), one.slice(2)]))
    const { output } = await apache.run(command!, args)
    const words = [PROGRAM, ...line.split(' '), '-n', target.namesrvAddr]
    const { stderr, stdout } = await promisify(execFile)(process.execPath, words)
    notEqual(stdout.trim(), '')
    equal(fieldsOf(stdout, step), fieldsOf(output, step))
    if (target.kind === 'apogee') equal(stderr.replace(/^apogee: Sharding keys of .*\n/, ''), '')
  })
}
