// The settings of a pair under Apache's controller, and those of the Raft group that replaces it.
import { join } from 'node:path'
import type { MigrationReport } from '@apogee/admin'
import { freePorts } from '../harness/processes.ts'
import { RawClient } from '../harness/raw-client.ts'
import type { BrokerConf } from '../harness/target.ts'
import { BROKER_NAME, type Member, type Site } from './site.ts'

/** The request of `mqadmin getSyncStateSet`. */
const GET_SYNC_STATE = 1006
const CONTROLLED = {
  enableControllerMode: true,
  allAckInSyncStateSet: true,
  brokerId: -1,
  brokerRole: 'SLAVE',
}

export async function controllerConfs(): Promise<BrokerConf[]> {
  const conf = { ...CONTROLLED, controllerAddr: `127.0.0.1:${await freePorts(1)}` }
  return [conf, conf]
}

/** Gives both members the printed Raft settings, and returns their witness, which gets a free port. */
export async function configureGroup(site: Site, master: Member, slave: Member): Promise<Member> {
  const report = JSON.parse(await site.check('--json')) as MigrationReport
  const { text } = report.sets[0]!.steps.find(({ id }) => id === 'configure')!
  const printed = /dLegerPeers=([^,]+)/.exec(text)![1]!
  const dLegerPeers = printed.replace(/\d+$/, String(await freePorts(1)))
  const group = { enableDLegerCommitLog: true, dLegerPeers, dLegerWitnesses: 'n2' }
  for (const [index, member] of [master, slave].entries()) {
    const kept = Object.entries(member.conf).filter(
      ([key]) => !(key in CONTROLLED) && key !== 'controllerAddr',
    )
    await site.configure(member, {
      ...Object.fromEntries(kept),
      ...group,
      dLegerSelfId: `n${index}`,
    })
  }
  const dir = join(site.dir, 'witness')
  const own = { dLegerSelfId: 'n2', storePathRootDir: join(dir, 'store'), storePathCommitLog: '' }
  return { id: 'n2', dir, address: '', conf: { ...master.conf, ...own } }
}

/** Returns the addresses of the members that the controller may elect. */
export async function syncStateSet(controllerAddr: string): Promise<string[]> {
  const client = await RawClient.connect(controllerAddr)
  try {
    const { body } = await client.request(
      GET_SYNC_STATE,
      {},
      Buffer.from(JSON.stringify([BROKER_NAME])),
    )
    const { replicasInfoTable } = JSON.parse(String(body)) as {
      replicasInfoTable: Record<string, { inSyncReplicas: { brokerAddress: string }[] }>
    }
    return replicasInfoTable[BROKER_NAME]!.inSyncReplicas.map((one) => one.brokerAddress)
  } finally {
    client.close()
  }
}
