import { ApogeeError } from '@apogee/base'
import type { BackupOrigin } from '@apogee/protocol'
import { BrokerConfig } from '../../config/broker-config.ts'
import { startRefusals } from '../../config/start-refusals.ts'
import { BackupError } from '../backup-error.ts'
import { rehearsalSettings } from '../rehearsal-settings.ts'
import { interrupted, lost, SourceLost, type SourceSnapshot } from '../remote-snapshot.ts'
import { ApacheBroker } from './apache-broker.ts'
import { ApacheLog, type ApacheLogDeps } from './apache-log.ts'
import { fetchTables } from './apache-tables.ts'

/**
 * Takes a snapshot of an Apache master; null if the broker runs Apogee. As in `takeSnapshot`, the end of the log is taken
 * after the tables, so no offset is ahead of it. Rejects with SourceLost, a BackupError or the reason of the signal.
 */
export async function apacheSnapshot(
  address: string,
  work: Omit<ApacheLogDeps, 'master' | 'settings'>,
): Promise<SourceSnapshot | null> {
  const takenAtMs = work.clock.wallMs()
  const master = new ApacheBroker(work.source, address)
  const before = await master.state()
  if (!before.isApache) return null
  const settings = await master.settings()
  checkSource(address, settings)
  const isControlled = settings.get('enableControllerMode') === 'true'
  const dispatched = isControlled ? await dispatchedWithController(master) : before.dispatched
  const deps = { ...work, master, settings }
  const { groups, tables, topics } = await fetchTables(deps).catch((error: unknown) => {
    const isChanging = error instanceof ApogeeError && error.code === 'MASTER_TABLE_CHANGING'
    throw isChanging ? new SourceLost(error, true) : error
  })
  const state = await master.state()
  if (state.bootTimestamp !== before.bootTimestamp) throw interrupted(`${address} has restarted`)
  const { config } = BrokerConfig.from(settings)
  const { brokerClusterName: clusterName, brokerName, ...values } = config.values
  const origin: BackupOrigin = {
    clusterName,
    brokerName,
    // Apache's stores have no ID, so only their records distinguish two stores of one name.
    replicaSetId: `apache/${clusterName}/${brokerName}`,
    mappedFileSizeCommitLog: values.mappedFileSizeCommitLog,
    mappedFileSizeConsumeQueue: values.mappedFileSizeConsumeQueue,
    messageDelayLevel: values.messageDelayLevel,
    takenAtMs,
    topics,
    groups,
    hasUsers: false,
    settings: rehearsalSettings(settings),
    apache: { dispatched, omissions: omissionsOf(config, settings) },
  }
  const log = new ApacheLog(state, deps)
  return {
    address,
    offer: { origin, min: state.min, end: state.end },
    tables: () => Promise.resolve(tables),
    log: (offset, damagedSize = -1) => {
      if (damagedSize >= 0) log.disconnect()
      return log.read(offset)
    },
    close: () => log.disconnect(),
  }
}

/** Such a master measures its dispatch lag from the confirmed offset, and not from the end of its log. */
async function dispatchedWithController(master: ApacheBroker): Promise<number> {
  const confirmed = await master.confirmed()
  const { dispatched, end } = await master.state()
  return Math.max(0, confirmed - (end - dispatched))
}

function checkSource(address: string, settings: ReadonlyMap<string, string>): void {
  if (settings.get('enableDLegerCommitLog') === 'true') {
    const text = `${address} runs Apache RocketMQ in DLedger mode, which cannot be backed up over the network`
    throw new BackupError('BACKUP_SOURCE_DLEDGER', text)
  }
  if (settings.get('brokerRole') === 'SLAVE')
    lost(new BackupError('BACKUP_SOURCE_NOT_MASTER', `${address} is a slave`))
  const usable = rehearsalSettings(settings)
  const needed = ['brokerName', 'brokerClusterName', 'mappedFileSizeCommitLog', 'messageDelayLevel']
  const key = needed.find((one) => !(one in usable))
  if (key === undefined) return
  const text = `${address} has a missing or unsupported setting: ${key}=${settings.get(key) ?? ''}`
  throw new BackupError('BACKUP_NOT_SUPPORTED', text)
}

/** Returns the settings of enabled features that may have state outside the commit log and the copied tables. */
function omissionsOf(config: BrokerConfig, settings: ReadonlyMap<string, string>): string[] {
  const enabled = ['aclEnable', 'authenticationEnabled', 'enableLmq'].filter(
    (key) => settings.get(key) === 'true',
  )
  const features = startRefusals(config).filter(({ code }) => code === 'BROKER_FEATURE_UNSUPPORTED')
  return [...new Set([...enabled, ...features.map(({ key }) => key)])]
}
