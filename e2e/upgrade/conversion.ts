// The fixture `conversion`: a DLedger store `old`, a conversion that was `begun`, and the `store` of a Raft member.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { NodeDisk } from '@apogee/env/node'
import { DLedgerStore } from '@apogee/store/testing'
import { freePorts } from '../harness/processes.ts'
import { waitForRoute } from '../harness/raw-client.ts'
import { confText, KEEP, offlineCommand, serve } from './stores.ts'

const CONF = {
  ...KEEP,
  brokerName: 'broker-a',
  storePathRootDir: 'old',
  mappedFileSizeConsumeQueue: '1000',
  enableDLegerCommitLog: 'true',
  dLegerGroup: 'broker-a',
  dLegerSelfId: 'n0',
  dLegerPeers: 'n0-127.0.0.1:40911',
}

/** Writes the three stores. Each has a deleted topic, and `begun` lacks the last of the returned bodies. */
export async function writeConversion(project: string, dir: string): Promise<string[]> {
  const fileSize = Number(KEEP['mappedFileSizeCommitLog'])
  const old = new DLedgerStore(new NodeDisk(), join(dir, 'old'), 0, { fileSize })
  const orders = { topicName: 'orders', readQueueNums: 1, writeQueueNums: 1, perm: 6 }
  old.write('config/topics.json', Buffer.from(JSON.stringify({ topicConfigTable: { orders } })))
  old.add({ topic: 'deleted' })
  old.deleteTopic('deleted')
  old.add({ topic: 'orders', body: Buffer.from('early') })
  old.commit()
  writeFileSync(join(dir, 'broker.conf'), confText(CONF))
  await offlineCommand(project, dir, 'store convert -c broker.conf --to begun --ahead')

  old.add({ topic: 'orders', body: Buffer.from('late') })
  old.commit()
  await offlineCommand(project, dir, 'store convert -c broker.conf --to store')
  const { running } = await serveConverted(project, dir, 'store')
  await running.stop()
  return ['early', 'late']
}

/** Starts a Raft group of one member on a converted store, and waits for its route. */
export async function serveConverted(
  project: string,
  dir: string,
  store: string,
): ReturnType<typeof serve> {
  const peers = `dLegerPeers=n0-127.0.0.1:${await freePorts(1)}`
  const words = `start -c broker.conf --store ${store} --port 0 --namesrv-port 0 --set ${peers}`
  const served = await serve(project, words.split(' '), dir)
  await waitForRoute(`127.0.0.1:${served.ports.namesrv}`, 'orders', 60_000)
  return served
}
