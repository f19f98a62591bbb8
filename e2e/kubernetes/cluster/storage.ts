// The default StorageClass, with a pool of local volumes. Every node sees their folders, so they move like network disks.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'

export const STORAGE_CLASS = 'folders'
/** The whole suite claims about 80. A released volume is not reused. */
const VOLUMES = 100

/** Creates the folders, and returns the objects for the API server. */
export function createStorage(dir: string): object[] {
  const storageClass = {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: {
      name: STORAGE_CLASS,
      annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' },
    },
    provisioner: 'kubernetes.io/no-provisioner',
    volumeBindingMode: 'WaitForFirstConsumer',
    allowVolumeExpansion: true,
  }
  const names = Array.from({ length: VOLUMES }, (_, index) => `volume-${index}`)
  return [storageClass, ...names.map((name) => createVolume(name, join(dir, 'volumes', name)))]
}

function createVolume(name: string, path: string): object {
  mkdirSync(path, { recursive: true })
  // A new ext4 disk is not empty.
  mkdirSync(join(path, 'lost+found'), { mode: 0o700 })
  const anyNode = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'Exists' }] }
  const spec = {
    storageClassName: STORAGE_CLASS,
    accessModes: ['ReadWriteOnce'],
    capacity: { storage: '100Gi' },
    // The kubelet would not apply fsGroup to a hostPath volume.
    local: { path },
    nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } },
  }
  return { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec }
}
