// The program of the console's thread. It reaches the cluster over TCP like any other tool, also its own server.
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { networkInterfaces } from 'node:os'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { parentPort, workerData } from 'node:worker_threads'
import { Admin } from '@apogee/admin'
import { silentLogger } from '@apogee/base'
import { ConsoleApp, type ConsoleDeps, type ConsoleRequest } from '@apogee/console'
import type { Net } from '@apogee/env'
import { nodeEnv } from '@apogee/env/node'
import type { ConsoleSetup, FromWorker, ToWorker } from './console/worker-messages.ts'
import { TlsNet } from './tls/tls-net.ts'

type Files = Awaited<ReturnType<ConsoleDeps['files']>>

/** scripts/build/write-package.ts puts the built pages into published code. */
declare const APOGEE_CONSOLE_FILES: Files | undefined

const NOTHING = new Uint8Array(0)

let setup = workerData as ConsoleSetup
const post = (message: FromWorker): void => parentPort!.postMessage(message)
const { clock, net } = nodeEnv()
/** Shared by the Admins of all sessions, and therefore updated in place. */
const namesrvAddrs = [...setup.nameservers]
let files =
  typeof APOGEE_CONSOLE_FILES === 'undefined' ? null : Promise.resolve(APOGEE_CONSOLE_FILES)

const app = new ConsoleApp(setup.settings, {
  // With `tls`, the Admin passes on the host name of an address that it has resolved.
  admin: Admin.connect(
    { namesrvAddrs, ...(setup.clientTls && { tls: {} }) },
    { clock, net: withTls(net) },
  ),
  ownHosts: () =>
    Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address)),
  files: () => (files ??= buildFiles()),
  randomBytes,
  failed: (bug) => post({ bug }),
})

const open = new Map<number, { stop: AbortController; chunks?: AsyncIterator<Uint8Array> }>()

parentPort!.on('message', (message: ToWorker) => {
  if (message.kind === 'request') void answer(message.id, message.request)
  else if (message.kind === 'next') void answerNext(message.id)
  else if (message.kind === 'setup') renew(message.setup)
  else open.get(message.id)?.stop.abort()
})

function renew(next: ConsoleSetup): void {
  setup = next
  namesrvAddrs.splice(0, namesrvAddrs.length, ...next.nameservers)
}

async function answer(id: number, request: ConsoleRequest): Promise<void> {
  const stop = new AbortController()
  open.set(id, { stop })
  const { body, ...head } = await app.handle(request, stop.signal)
  const isLast = body instanceof Uint8Array
  if (isLast) open.delete(id)
  else open.set(id, { stop, chunks: body[Symbol.asyncIterator]() })
  post({ id, head, chunk: isLast ? body : NOTHING, isLast })
}

async function answerNext(id: number): Promise<void> {
  const next = await open.get(id)!.chunks!.next()
  const isLast = next.done === true
  if (isLast) open.delete(id)
  post({ id, chunk: isLast ? NOTHING : next.value, isLast })
}

/** Connects as the server itself does: see TlsNet. */
function withTls(plain: Net): Net {
  const identity = setup.requiredTls && (() => setup.requiredTls!)
  const policy = {
    identity,
    client: null,
    isEnforcing: false,
    refusesPlainClients: identity !== null,
  }
  const tlsNet = new TlsNet(policy, { clock, net: plain }, silentLogger)
  return {
    lookup: (host, done) => tlsNet.lookup(host, done),
    listen: (options, accept, ready) => tlsNet.listen(options, accept, ready),
    connect: (options) => {
      const { clientTls, ownPorts } = setup
      if (clientTls === null) return tlsNet.connect(options)
      const isOwn = ownPorts.some(
        ({ host, ports }) =>
          ['127.0.0.1', '::1', host].includes(options.host) && ports.includes(options.port),
      )
      return tlsNet.connect({
        ...options,
        tls: { ...options.tls, ...clientTls, ...(isOwn && { rejectUnauthorized: false }) },
      })
    },
  }
}

/** A checkout builds the pages at the first visit, in another process, so that the bundler's memory ends with it. */
async function buildFiles(): Promise<Files> {
  const script = fileURLToPath(new URL('../../../scripts/console.ts', import.meta.url))
  try {
    const { stdout } = await promisify(execFile)(process.execPath, [script], { maxBuffer: 2 ** 24 })
    return JSON.parse(stdout) as Files
  } catch (error) {
    files = null
    throw error
  }
}
