// Configures and starts a node: containerd, the kubelet and kube-proxy, in namespaces and a control group of their own.
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createCgroup } from './cgroups.ts'
import { Component } from './component.ts'
import { CONTROL_ADDRESS, type NodeNetwork, POD_RANGE } from './network.ts'
import type { Sandbox } from './sandbox.ts'
import type { Tools } from './tools.ts'

/** The settings below /proc/sys that a kubelet writes, and its values for them. No namespace isolates them. */
export const KUBELET_SYSCTLS: Readonly<Record<string, number>> = {
  'vm/overcommit_memory': 1,
  'vm/panic_on_oom': 0,
  'kernel/panic': 10,
  'kernel/panic_on_oops': 1,
  'kernel/keys/root_maxkeys': 1_000_000,
  'kernel/keys/root_maxbytes': 25_000_000,
}

const KUBELET = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: 'AlwaysAllow' },
  cgroupDriver: 'cgroupfs',
  clusterDNS: [CONTROL_ADDRESS],
  clusterDomain: 'cluster.local',
  resolvConf: '',
  volumePluginDir: '/var/lib/kubelet/volume-plugins',
  failSwapOn: false,
  makeIPTablesUtilChains: false,
  // The kubelet then checks KUBELET_SYSCTLS instead of writing them.
  protectKernelDefaults: true,
  // The defaults of these two need CAP_SYS_RESOURCE, which root may lack.
  oomScoreAdj: 0,
  maxOpenFiles: 17_000,
  // A removed image could not be pulled again.
  imageGCHighThresholdPercent: 100,
  evictionHard: { 'memory.available': '1Mi' },
}

const KUBE_PROXY = {
  apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
  kind: 'KubeProxyConfiguration',
  clientConnection: { kubeconfig: '../kubeconfig' },
  mode: 'nftables',
  clusterCIDR: POD_RANGE,
  oomScoreAdj: 0,
  // Other values make kube-proxy write settings of the whole machine.
  conntrack: { maxPerCore: 0, tcpEstablishedTimeout: '0s', tcpCloseWaitTimeout: '0s' },
}

export function startNode(sandbox: Sandbox<Tools>, node: NodeNetwork): Component {
  const { dir, tools } = sandbox
  const folder = join(dir, node.name)
  const write = (name: string, content: string | number | object): void => {
    const path = join(folder, name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content))
  }
  write('kubelet.json', KUBELET)
  write('kube-proxy.json', KUBE_PROXY)
  write('containerd.toml', containerdConfiguration(join(folder, 'cni'), tools.pauseImage))
  write('cni/pods.conflist', podNetwork(node))
  for (const [name, value] of Object.entries(KUBELET_SYSCTLS)) write(`sysctl/${name}`, value)

  const cgroup = sandbox.cgroup.map((parent) => join(parent, node.name))
  createCgroup(cgroup)
  const enter = cgroup.map((one) => `echo $$ >'${one}/cgroup.procs'`)
  const words = [
    ['nsenter', `--net=/run/netns/${node.name}`],
    ['unshare', '--mount', '--pid', '--uts', '--ipc', '--cgroup', '--mount-proc', '--kill-child'],
    ['bash', join(import.meta.dirname, 'node.sh')],
    [node.name, node.address, folder, tools.bin, tools.archive],
  ]
  const script = [...enter, 'exec "$@"'].join('\n')
  return new Component(dir, node.name, 'sh', ['-ec', script, 'sh', ...words.flat()])
}

function containerdConfiguration(cniFolder: string, pauseImage: string): string {
  return `version = 2
# This plugin would create a folder in /opt.
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${pauseImage}"
restrict_oom_score_adj = true
disable_apparmor = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "/usr/lib/cni"
conf_dir = "${cniFolder}"
`
}

function podNetwork({ podRange }: NodeNetwork): object {
  const ipam = { type: 'host-local', subnet: podRange, routes: [{ dst: '0.0.0.0/0' }] }
  return { cniVersion: '1.0.0', name: 'pods', plugins: [{ type: 'ptp', ipam }] }
}
