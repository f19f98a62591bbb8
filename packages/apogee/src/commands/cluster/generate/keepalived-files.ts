// The files with which keepalived moves each Raft group's virtual address between its members.
import { parseIpAddress } from '@apogee/base'
import { type Broker, clientPortOf, type Layout, type Machine } from './layout.ts'
import { type MachineFile, type MachinePart, type Shipped, UNIT_DIR } from './machine-file.ts'

const DIRECTORY = '/etc/keepalived'
const CHECK = 'apogee-check.sh'
const TEMPLATE = 'apogee-keepalived@.service'
const ROUTER_ID_MAX = 255
/** A higher VRRP priority shortens the takeover from an unresponsive holder of the address. 255 is reserved. */
const FIRST_PRIORITY = 250
const PRIORITY_STEP = 25

export function keepalivedFiles(layout: Layout, machine: Machine, shipped: Shipped): MachinePart {
  const holders = machine.brokers.filter(({ virtualAddress }) => virtualAddress !== null)
  if (holders.length === 0) return { files: [], units: [] }
  const ids = routerIds(layout.options.virtualAddresses)
  const units = holders.map(({ broker }) => `apogee-keepalived@${broker.brokerName}`)
  const files: MachineFile[] = [
    { path: `${UNIT_DIR}/${TEMPLATE}`, text: shipped(`generate/${TEMPLATE}`), readers: units },
    { path: `${DIRECTORY}/${CHECK}`, text: shipped(`generate/${CHECK}`), readers: [] },
    ...holders.map((holder, index) => ({
      path: `${DIRECTORY}/apogee-${holder.broker.brokerName}.conf`,
      text: keepalivedConf(holder, ids.get(holder.virtualAddress!)!),
      readers: [units[index]!],
    })),
  ]
  return { files, units }
}

/** Returns the VRRP router ID of each address. It is the last byte if possible, so that clusters in one subnet differ. */
export function routerIds(addresses: readonly string[]): Map<string, number> {
  const ids = new Map<string, number>()
  const taken = new Set<number>()
  for (const address of addresses) {
    let id = parseIpAddress(address)!.at(-1)! || ROUTER_ID_MAX
    while (taken.has(id) && taken.size < ROUTER_ID_MAX) id = (id % ROUTER_ID_MAX) + 1
    taken.add(id)
    ids.set(address, id)
  }
  return ids
}

function keepalivedConf({ broker, virtualAddress }: Broker, routerId: number): string {
  const { brokerId, brokerName, httpPort } = broker
  return `# The virtual address of ${brokerName}. Any member can hold it, because followers relay connections to the leader.
global_defs {
  vrrp_version 3
  # After a partition, two members can hold the address. The one that keeps it must notice, and announce it again.
  vrrp_higher_prio_send_advert true
  enable_script_security
  script_user apogee
}

# A hung broker loses the address within 2.5 s, before a client's timeout of 3 s makes it reconnect.
vrrp_script broker_responds {
  script "${DIRECTORY}/${CHECK} ${clientPortOf(broker)} ${httpPort}"
  interval 1
  timeout 2
  fall 1
  rise 2
  init_fail
}

vrrp_instance ${brokerName} {
  # install.sh writes the network interface there.
  include ${DIRECTORY}/apogee-${brokerName}.interface
  # The ID must be the same on all members, and unique in the subnet.
  virtual_router_id ${routerId}
  priority ${FIRST_PRIORITY - brokerId * PRIORITY_STEP}
  advert_int 0.2
  # A returning member leaves the address where it is, because a move breaks connections.
  state BACKUP
  nopreempt
  virtual_ipaddress {
    ${virtualAddress}
  }
  track_script {
    broker_responds
  }
}
`
}
