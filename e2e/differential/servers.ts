// Starts a NameServer and two masters of Apache RocketMQ, of an earlier release or of the checkout.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { refuseInReleaseRun } from '@apogee/base/testing'
import { startApacheNamesrv, startApacheProxy } from '../harness/apache.ts'
import { startApogeeProcess, untilBooted } from '../harness/apogee.ts'
import { BrokerNode } from '../harness/broker-node.ts'
import { apogeeBin, cached, cacheFolder, rootFolder } from '../harness/builds.ts'
import { freePorts, mustRun, RunningProcess } from '../harness/processes.ts'
import { writeNamesrvConf } from '../harness/target.ts'
import { PROGRAM_CONF, perform, type Site } from '../programs/operator.ts'
import { RELEASES, type Server } from './compare.ts'

const BUILD_TIMEOUT_MS = 600_000

export interface ComparedSite extends Site {
  /** Starts a proxy of the same product, and returns its gRPC address. */
  startProxy(): Promise<string>
  kill(): Promise<void>
}

/** Returns the source tree of a release, which is installed from git history, or otherwise that of the checkout. */
export async function sourceTreeOf(server: Server): Promise<string> {
  if (server === 'apache' || server === 'checkout') return rootFolder
  refuseInReleaseRun(`Apogee ${server}`)
  const commit = RELEASES[server]
  return await cached(join(cacheFolder, 'releases', commit), [], async (folder) => {
    const run = (command: string, ...args: string[]): Promise<string> =>
      mustRun({ command, args, cwd: folder, timeoutMs: BUILD_TIMEOUT_MS })
    const archive = join(folder, 'release.tar')
    await run(
      'git',
      '-C',
      rootFolder,
      'archive',
      '-o',
      archive,
      commit,
      'packages',
      '*package*.json',
    )
    await run('tar', '-xf', archive)
    rmSync(archive)
    await run('npm', 'ci', '--omit=dev', '--ignore-scripts', '--no-audit', '--no-fund')
  })
}

function startNamesrv(bin: string, dir: string, port: number): Promise<RunningProcess> {
  const args = [bin, 'namesrv', '--port', String(port), '-c', writeNamesrvConf(dir, {})]
  const logFile = join(dir, 'namesrv.out')
  return untilBooted(
    new RunningProcess({ name: 'namesrv', command: process.execPath, args, logFile }),
  )
}

export async function startSite(server: Server, dir: string): Promise<ComparedSite> {
  const tree = await sourceTreeOf(server)
  const bin = tree === rootFolder ? apogeeBin : join(tree, 'packages/apogee/bin/apogee.js')
  const kind = server === 'apache' ? 'apache' : 'apogee'
  const port = await freePorts(1)
  const namesrvAddr = `127.0.0.1:${port}`
  const namesrv = await (kind === 'apache'
    ? startApacheNamesrv(dir, port)
    : startNamesrv(bin, dir, port))
  const startMaster = async (brokerName: string): Promise<BrokerNode> => {
    const own = { brokerName, dir: join(dir, brokerName), conf: PROGRAM_CONF }
    const node = await BrokerNode.place({
      ...own,
      kind,
      brokerId: 0,
      role: 'ASYNC_MASTER',
      namesrvAddr,
    })
    node.command = [bin, 'broker']
    await node.start()
    return node
  }
  const masters = await Promise.all(['broker-a', 'broker-b'].map(startMaster))
  const others = [namesrv]
  const startProxy = async (): Promise<string> => {
    const grpcPort = await freePorts(2)
    const folder = join(dir, 'proxy')
    const args = ['-n', namesrvAddr, '--port', String(grpcPort)]
    if (kind === 'apache')
      others.push(await startApacheProxy(folder, { port: grpcPort, namesrvAddr }))
    else others.push((await startApogeeProcess('proxy', args, folder, bin)).running)
    return `127.0.0.1:${grpcPort}`
  }
  const kill = async (): Promise<void> => {
    for (const one of others) one.kill()
    await Promise.all([...others.map((one) => one.exited), ...masters.map((node) => node.kill())])
  }
  const stopMaster = async (): Promise<undefined> => {
    await masters[0]!.stop()
  }
  const site = {
    address: namesrvAddr,
    namesrvAddr,
    masters,
    actions: { stopMaster },
    startProxy,
    kill,
  }
  await perform(site, ['route', 'TBW102', 'all'])
  return site
}
