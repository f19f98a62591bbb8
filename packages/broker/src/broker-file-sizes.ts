// Decides the sizes of the store's files before it opens: those configured, else those stored, else those of the replicas
// or the volume.
import { RemotingClient } from '@apogee/remoting'
import { RESTORE_FOLDER } from '@apogee/store'
import type { BrokerDeps } from './broker-deps.ts'
import type { MemoryServices } from './broker-memory.ts'
import { clientOptions } from './broker-options.ts'
import { warnOfSmallVolume } from './config/volume-size.ts'
import {
  chooseFileSizes,
  followFileSize,
  isLogSizeOpen,
  loadFileSizes,
} from './persist/file-sizes.ts'
import { askFileSize } from './replication/file-size-follower.ts'

/** Rejects with CONFIG_FILE_DAMAGED or a DiskError. */
export async function settleFileSizes(memory: MemoryServices, deps: BrokerDeps): Promise<void> {
  const { config } = memory
  const { clock, disk } = deps.env
  const files = { clock, disk, log: deps.log }
  const root = config.values.storePathRootDir
  // The store refuses to open during a restore, which must find the folder unchanged.
  if (disk.exists(`${root}/${RESTORE_FOLDER}`)) return
  loadFileSizes(config, files)
  if (deps.fitsVolume === true || disk.isWindows === true) await chooseFileSizes(config, files)
  if (deps.fitsVolume !== true) return
  const followed = isLogSizeOpen(config, files) ? await sizeOfReplicas(memory, deps) : null
  if (followed !== null) {
    await followFileSize(root, followed, files)
    loadFileSizes(config, files)
  }
  warnOfSmallVolume(config.values, disk, deps.log)
}

async function sizeOfReplicas(
  { access, advertised, config }: MemoryServices,
  { clientTls, env, log }: BrokerDeps,
): Promise<number | null> {
  const signer = access?.signer ?? null
  const client = new RemotingClient(clientOptions(config.values, clientTls), { env, log, signer })
  try {
    return await askFileSize(config, { advertised, client, clock: env.clock })
  } finally {
    await client.close()
  }
}
