// Starts etcd, the API server, the controllers, the scheduler and CoreDNS. Their ports are free, because the sandbox has
// its own network.
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { mustRun } from '../../harness/processes.ts'
import { until } from '../../harness/until.ts'
import { Component } from './component.ts'
import { CONTROL_ADDRESS, SERVICE_RANGE } from './network.ts'

const START_MS = 300_000
const API_URL = `https://${CONTROL_ADDRESS}:6443`
const ETCD_URL = 'http://127.0.0.1:2379'

/** `bin` is the folder of the programs. Returns the path of an administrator's kubeconfig. */
export async function startControlPlane(dir: string, bin: string): Promise<string> {
  const start = (name: string, ...args: string[]): Component =>
    new Component(dir, name, join(bin, name), args)
  const token = randomUUID()
  const tokens = join(dir, 'tokens.csv')
  writeFileSync(tokens, `${token},admin,admin,system:masters\n`)
  const key = join(dir, 'accounts.key')
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  writeFileSync(key, privateKey.export({ type: 'sec1', format: 'pem' }))
  // The API server writes its certificate while it starts.
  const ca = join(dir, 'apiserver.crt')
  const kubeconfig = join(dir, 'kubeconfig')
  writeKubeconfig(kubeconfig, token, ca)

  start('etcd', `--data-dir=${join(dir, 'etcd')}`, '--unsafe-no-fsync', '--log-level=warn')
  start(
    'kube-apiserver',
    `--etcd-servers=${ETCD_URL}`,
    `--cert-dir=${dir}`,
    `--advertise-address=${CONTROL_ADDRESS}`,
    `--service-cluster-ip-range=${SERVICE_RANGE}`,
    `--token-auth-file=${tokens}`,
    '--authorization-mode=RBAC',
    `--service-account-issuer=${API_URL}`,
    `--service-account-key-file=${key}`,
    `--service-account-signing-key-file=${key}`,
    '--kubelet-preferred-address-types=InternalIP',
    '--enable-priority-and-fairness=false',
    // The cache of watches needs notifications of progress that not every etcd sends.
    '--watch-cache=false',
  )
  const args = [`--kubeconfig=${kubeconfig}`, 'get', '--raw=/readyz']
  const isReady = async (): Promise<boolean> =>
    (await mustRun({ command: join(bin, 'kubectl'), args, timeoutMs: START_MS })) === 'ok'
  await until('kube-apiserver', START_MS, isReady, { pollMs: 1000 })

  const common = [`--kubeconfig=${kubeconfig}`, '--leader-elect=false', '--secure-port=0']
  start('kube-scheduler', ...common)
  start(
    'kube-controller-manager',
    ...common,
    // A scheduled backup would make the tests depend on the time of day.
    '--controllers=*,-cronjob',
    `--service-account-private-key-file=${key}`,
    `--root-ca-file=${ca}`,
    // The default is a folder in /usr/libexec, which it would create.
    `--flex-volume-plugin-dir=${join(dir, 'volume-plugins')}`,
  )
  writeFileSync(join(dir, 'Corefile'), corefile(kubeconfig))
  start('coredns', '-conf', join(dir, 'Corefile'))
  return kubeconfig
}

/** Answers are not cached, because each pod restart would have to wait for their expiry. */
function corefile(kubeconfig: string): string {
  return `cluster.local {
  kubernetes {
    kubeconfig ${kubeconfig}
    ttl 0
  }
}
. {
  template ANY ANY {
    rcode NXDOMAIN
  }
}
`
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
