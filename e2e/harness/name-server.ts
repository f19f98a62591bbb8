// Starts a NameServer of either product, which can be killed and restarted on the same port.
import { basename } from 'node:path'
import { startApacheNamesrv } from './apache.ts'
import { startApogeeNamesrv } from './apogee.ts'
import { freePorts, type RunningProcess } from './processes.ts'
import { Server } from './server.ts'
import type { BrokerConf, TargetKind } from './target.ts'

/** `host` is the address at which brokers and clients reach it. */
export async function startNamesrv(
  kind: TargetKind,
  dir: string,
  conf: BrokerConf = {},
  host?: string,
): Promise<Server> {
  const port = await freePorts(1)
  const start = async (): Promise<RunningProcess> => {
    if (kind === 'apache') return await startApacheNamesrv(dir, port, conf)
    return (await startApogeeNamesrv(dir, port, conf)).running
  }
  const namesrv = new Server(basename(dir), port, start, host)
  await namesrv.start()
  return namesrv
}
