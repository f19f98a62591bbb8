// The timers that back up each broker name to the backup host.
import { SERVER_USER } from '@apogee/access'
import { type Layout, type Machine, nameserversOf } from './layout.ts'
import {
  type MachinePart,
  SECRETS_DIR,
  type Shipped,
  TLS_DIR,
  textOf,
  UNIT_DIR,
} from './machine-file.ts'

const TIMER = 'apogee-backup@.timer'

/** Returns the names of the brokers that a machine backs up. */
export function backedUpOn({ options, sets }: Layout, { host }: Machine): string[] {
  return host === options.backupHost ? sets.map(([first]) => first!.broker.brokerName) : []
}

export function backupFiles(layout: Layout, machine: Machine, shipped: Shipped): MachinePart {
  const names = backedUpOn(layout, machine)
  if (names.length === 0) return { files: [], units: [] }
  return {
    files: [
      { path: `${UNIT_DIR}/${TIMER}`, text: shipped(`generate/${TIMER}`), readers: [] },
      { path: `${UNIT_DIR}/apogee-backup@.service`, text: backupUnit(layout), readers: [] },
    ],
    units: names.map((name) => `apogee-backup@${name}.timer`),
  }
}

function backupUnit(layout: Layout): string {
  const { backupDir, secure, tlsCert } = layout.options
  const tls = tlsCert === undefined ? '' : ` --tls-ca ${TLS_DIR}/ca.pem`
  const command = `apogee backup -b %i --to ${backupDir}/%i${tls}`
  // The servers' account keeps working when the administrator's password changes.
  const credentials = `APOGEE_ACCESS_KEY=${SERVER_USER} APOGEE_SECRET_KEY="$$(cat ${SECRETS_DIR}/cluster.secret)"`
  return textOf([
    '[Unit]',
    'Description=Backup of the Apogee broker %i',
    'Wants=network-online.target',
    'After=network-online.target',
    `RequiresMountsFor=${backupDir}`,
    '',
    '[Service]',
    'Type=oneshot',
    'User=apogee',
    `Environment="NAMESRV_ADDR=${nameserversOf(layout, false)}"`,
    `ExecStart=${secure ? `sh -c 'export ${credentials}; exec ${command}'` : command}`,
    'SyslogIdentifier=%N',
    'ProtectSystem=strict',
    `ReadWritePaths=${backupDir}/%i`,
    'PrivateTmp=yes',
    'NoNewPrivileges=yes',
    'UMask=0077',
  ])
}
