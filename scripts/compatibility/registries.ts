// Reads the handler registries of running servers.
import { brokerHost, nameServerHost, ServerWorld } from '@apogee/broker/testing'
import { NameServer } from '@apogee/namesrv'
import { isKnownRequestCode, requestCodeName } from '@apogee/protocol'
import type { Access, Handler, Lane } from '@apogee/remoting'

export type ServerName = 'namesrv' | 'broker'

export interface ServedCode {
  server: ServerName
  name: string
  code: number
  lane: Lane
  access: Access
  mainPortOnly: boolean
}

function served(server: ServerName, handlers: readonly Handler[]): ServedCode[] {
  return handlers.map(({ code, lane, access, mainPortOnly = false }) => {
    if (!isKnownRequestCode(code))
      throw new Error(`${server} serves ${code}, which RequestCode and ApogeeRequestCode lack`)
    const name = requestCodeName(code)
    if (access === undefined)
      throw new Error(`${server} serves ${name} without declaring its access`)
    return { server, name, code, lane, access, mainPortOnly }
  })
}

/** Returns the codes that a NameServer, a master and a member of a Raft group serve. The servers run in the simulator. */
export async function servedCodes(): Promise<ServedCode[]> {
  const servers = new ServerWorld(1)
  const env = servers.world.host(nameServerHost(1)).boot()
  const namesrv = new NameServer({ kvConfigPath: '/kvConfig.json' }, { env, log: servers.log })
  await servers.settle(namesrv.start())
  const master = await servers.startBroker(1)
  const member = await servers.startBroker(2, {
    enableDLegerCommitLog: true,
    dLegerPeers: `n0-${brokerHost(2)}:40911`,
    dLegerSelfId: 'n0',
  })
  const raftOnly = member.registry.list().filter(({ code }) => !master.registry.get(code))
  return [
    ...served('namesrv', namesrv.registry.list()),
    ...served('broker', [...master.registry.list(), ...raftOnly]),
  ]
}
