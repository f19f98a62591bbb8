// Runs the commands that the program prints for two sites, exactly as printed.
import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { type CliResult, runCli } from '../testing/run-cli.ts'
import type { Cluster } from './cluster.ts'
import { startCluster } from './start-cluster.ts'

const PATIENT = { timeoutMs: 60_000 }

function run(line: string): Promise<CliResult> {
  return runCli(line.split(' '), { environment: {} })
}

/** Repeats a command until it advises a command that begins with `words`. Returns that command without `apogee`. */
async function adviceOf(site: Cluster, line: string, words: string): Promise<string> {
  const endMs = Date.now() + PATIENT.timeoutMs
  for (;;) {
    const { err, out } = await run(`${line} -n ${site.nameservers.join(';')}`)
    const found = new RegExp(`\`apogee (${words}[^\`]*)\``).exec(out + err)?.[1]
    if (found !== undefined) return found
    ok(Date.now() < endMs, `${line} does not advise ${words}:\n${out}${err}`)
  }
}

test('the advice at both sites names the right NameServers, and works', async () => {
  await using first = await startCluster({ standby: true, topics: { orders: 1 } })
  const second = first.standby!
  await first.inSync(PATIENT)
  equal((await run(await adviceOf(second, 'topic create other', 'topic create'))).code, 0)
  equal((await run(`topic route other -n ${first.nameservers[0]}`)).code, 0)

  await second.brokers[0]!.kill()
  equal((await run(`send orders unreplicated -n ${first.nameservers[0]}`)).code, 0)
  const elsewhere = await adviceOf(first, 'standby status', 'doctor')
  deepEqual(elsewhere.split(' '), ['doctor', '-n', second.nameservers[0]])
  match((await run(elsewhere)).out, new RegExp(`^ok +${second.nameservers[0]}`))

  await first.kill()
  await second.revive()
  const promotion = await adviceOf(second, 'doctor', 'standby switch --accept-loss')
  equal((await run(`${promotion} --yes`)).code, 0)
  await first.revive()
  const resend = await adviceOf(second, 'standby status', 'standby resend')
  equal((await run(`${resend} --yes`)).code, 0)
  deepEqual(
    (await second.messages('orders')).map(({ body }) => Buffer.from(body).toString()),
    ['unreplicated'],
  )
})
