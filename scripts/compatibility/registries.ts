// Reads the handler registries of running servers.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@apogee/base'
import { Broker, BrokerConfig } from '@apogee/broker'
import { nodeEnv } from '@apogee/env/node'
import { NameServer } from '@apogee/namesrv'
import {
  BEGIN_BACKUP,
  COUNT_UNFINISHED,
  EXPLAIN_ACCESS,
  GET_ACCESS_STATUS,
  GET_AUDIT_LOG,
  GET_GROUP_SUMS,
  GET_RESOLVED_DEAD_LETTERS,
  GIVE_UP_DIVERGED_LOG,
  LEASE_MESSAGES,
  LIST_WAITING_MESSAGES,
  READ_BACKUP,
  RESOLVE_DEAD_LETTERS,
  RequestCode,
  type RequestCodeName,
  SYNC_USERS,
} from '@apogee/protocol'
import type { Access, Handler, Lane } from '@apogee/remoting'

export type ServerName = 'namesrv' | 'broker'

export interface ServedCode {
  server: ServerName
  name: RequestCodeName
  code: number
  lane: Lane
  access: Access
  mainPortOnly: boolean
}

const nameOfCode = new Map<number, RequestCodeName>(
  Object.entries(RequestCode).map(([name, code]) => [code, name as RequestCodeName]),
)

const OWN_CODES = [
  GIVE_UP_DIVERGED_LOG,
  LEASE_MESSAGES,
  COUNT_UNFINISHED,
  GET_GROUP_SUMS,
  LIST_WAITING_MESSAGES,
  GET_RESOLVED_DEAD_LETTERS,
  RESOLVE_DEAD_LETTERS,
  SYNC_USERS,
  EXPLAIN_ACCESS,
  GET_ACCESS_STATUS,
  GET_AUDIT_LOG,
  BEGIN_BACKUP,
  READ_BACKUP,
]

function served(server: ServerName, handlers: readonly Handler[]): ServedCode[] {
  // The page compares with RocketMQ, so Apogee's own requests are left out.
  const shared = handlers.filter(({ code }) => !OWN_CODES.includes(code))
  return shared.map(({ code, lane, access, mainPortOnly = false }) => {
    const name = nameOfCode.get(code)
    if (name === undefined) throw new Error(`${server} serves ${code}, which RequestCode lacks`)
    if (access === undefined)
      throw new Error(`${server} serves ${name} without declaring its access`)
    return { server, name, code, lane, access, mainPortOnly }
  })
}

/** Starts each server on free ports in a temporary folder, reads the codes that it serves, and stops it. */
export async function servedCodes(): Promise<ServedCode[]> {
  const folder = mkdtempSync(join(tmpdir(), 'apogee-compatibility-'))
  const deps = { env: nodeEnv(), log: silentLogger }
  const config = BrokerConfig.of({
    listenPort: 0,
    brokerIP1: '127.0.0.1',
    storePathRootDir: join(folder, 'store'),
  })
  const namesrv = new NameServer({ kvConfigPath: join(folder, 'kvConfig.json') }, deps)
  const broker = new Broker(config, deps)
  try {
    await broker.start()
    return [
      ...served('namesrv', namesrv.registry.list()),
      ...served('broker', broker.registry.list()),
    ]
  } finally {
    await broker.stop(0)
    rmSync(folder, { recursive: true, force: true })
  }
}
