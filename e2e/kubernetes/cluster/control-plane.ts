// Starts etcd, kube-apiserver and kube-controller-manager. Their ports are free, because the sandbox has its own network.
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RunningProcess } from '../../harness/processes.ts'
import { until } from '../../harness/until.ts'
import { Api } from './api.ts'
import { NODE_ADDRESS, SERVICE_RANGE } from './network.ts'

const START_MS = 120_000
const API_URL = `https://${NODE_ADDRESS}:6443`
const ETCD_URL = 'http://127.0.0.1:2379'
const CONTROLLERS = [
  'statefulset',
  'deployment',
  'replicaset',
  'job',
  'endpointslice',
  'disruption',
  'garbagecollector',
  'serviceaccount',
  'pvc-protection',
]

export interface ControlPlane {
  readonly api: Api
  readonly kubeconfig: string
}

/** `bin` is the folder of the programs. */
export async function startControlPlane(dir: string, bin: string): Promise<ControlPlane> {
  const start = (name: string, ...args: string[]): RunningProcess => {
    const logFile = join(dir, `${name}.log`)
    // Fewer garbage collections leave more of the processor to the pods.
    return new RunningProcess({
      name,
      command: join(bin, name),
      args,
      logFile,
      env: { GOGC: '400' },
    })
  }
  const token = randomUUID()
  const [tokens, key, ca] = ['tokens.csv', 'accounts.key', 'apiserver.crt'].map((name) =>
    join(dir, name),
  ) as [string, string, string]
  writeFileSync(tokens, `${token},admin,admin,system:masters\n`)
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  writeFileSync(key, privateKey.export({ type: 'sec1', format: 'pem' }))

  start('etcd', `--data-dir=${join(dir, 'etcd')}`, '--unsafe-no-fsync', '--log-level=warn')
  const server = start(
    'kube-apiserver',
    `--etcd-servers=${ETCD_URL}`,
    `--cert-dir=${dir}`,
    `--advertise-address=${NODE_ADDRESS}`,
    `--service-cluster-ip-range=${SERVICE_RANGE}`,
    `--token-auth-file=${tokens}`,
    '--authorization-mode=RBAC',
    `--service-account-issuer=${API_URL}`,
    `--service-account-key-file=${key}`,
    `--service-account-signing-key-file=${key}`,
    '--enable-priority-and-fairness=false',
    // The cache of watches needs notifications of progress that not every etcd sends.
    '--watch-cache=false',
  )
  let api: Api | undefined
  await until('kube-apiserver', START_MS, async () => {
    if (!server.running) return true
    // The server writes its certificate while it starts.
    api?.close()
    api = new Api(API_URL, token, readFileSync(ca, 'utf8'))
    return (await api.request('GET', '/readyz')).status === 200
  })
  if (!server.running) throw new Error(readFileSync(server.logFile, 'utf8').slice(-4000))

  const kubeconfig = join(dir, 'kubeconfig')
  writeKubeconfig(kubeconfig, token, ca)
  start(
    'kube-controller-manager',
    `--kubeconfig=${kubeconfig}`,
    `--controllers=${CONTROLLERS.join(',')}`,
    '--leader-elect=false',
    '--secure-port=0',
  )
  return { api: api!, kubeconfig }
}

function writeKubeconfig(path: string, token: string, ca: string): void {
  const name = 'test'
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name, cluster: { server: API_URL, 'certificate-authority': ca } }],
    users: [{ name, user: { token } }],
    contexts: [{ name, context: { cluster: name, user: name } }],
    'current-context': name,
  }
  writeFileSync(path, JSON.stringify(config), { mode: 0o600 })
}
