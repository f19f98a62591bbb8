// Every test suite. `npm test` runs the first, `npm run test:NAME` each of the others, and .ci/run all of them.
import { globSync } from 'node:fs'
import { longRealTimeTests, longSimulatedTests, quickTests, slowTests } from './unit-tests.ts'

export interface Suite {
  readonly name: string
  /** Returns the test files, relative to the root of the repository. */
  readonly files: () => string[]
  /** `unit` files share processes, `long` selects the long form of unit tests, and `e2e` files start real servers. */
  readonly kind: 'unit' | 'long' | 'e2e'
  /** The number of files that run at a time. The default is one more than the number of cores. */
  readonly concurrency?: number
  /** Whether all files run in the process of the test runner, because they share a fixture. */
  readonly isOneProcess?: boolean
  /** Arguments of e2e/install-tools.sh. */
  readonly tools?: readonly string[]
  /** A script, relative to this file, that builds the clients, so that the builds do not compete with tests. */
  readonly build?: string
  readonly needsRoot?: boolean
  /** Whether the suite runs alone, because it starves other suites of CPU time, or times out beside them. */
  readonly isExclusive?: boolean
  /** The part of a `long` or `e2e` suite that the gate runs. It can be a pattern. */
  readonly gateFile?: string
}

type Options = Omit<Suite, 'name' | 'files' | 'kind'>

function e2e(name: string, options: Options, pattern = `e2e/${name}/*.test.ts`): Suite {
  return { name, kind: 'e2e', files: () => globSync(pattern), ...options }
}

const IP = 'ip=iproute2'
const NFT = 'nft=nftables'
const PODMAN = ['podman', 'buildah', 'runc', '/usr/lib/podman/netavark=netavark', IP, 'openssl']

/** The regression run starts suites in this order. The long ones come first, so that short ones fill its end. */
export const SUITES: readonly Suite[] = [
  { name: 'test', kind: 'unit', files: quickTests },
  { name: 'slow', kind: 'unit', files: slowTests },
  {
    name: 'simulator',
    kind: 'long',
    files: longSimulatedTests,
    gateFile: 'e2e/seeds/fixed-seeds.test.ts',
  },
  e2e('cluster', { concurrency: 2, gateFile: 'e2e/cluster/raft-group.test.ts' }),
  e2e('kubernetes', {
    concurrency: 1,
    needsRoot: true,
    isExclusive: true,
    tools: [...PODMAN, NFT, 'containerd', '/usr/lib/cni/ptp=containernetworking-plugins'],
  }),
  e2e('integrity', { concurrency: 1 }),
  e2e('migration', { concurrency: 1 }),
  e2e('bridges', { concurrency: 1 }),
  e2e('client', { concurrency: 2 }, 'e2e/client/**/*.test.ts'),
  e2e(
    'faults',
    {
      concurrency: 2,
      needsRoot: true,
      tools: [
        'gcc',
        '/usr/include/stdio.h=libc6-dev',
        'mkfs.ext4=e2fsprogs',
        'mkfs.xfs=xfsprogs',
        'mkfs.btrfs=btrfs-progs',
        'mkfs.exfat=exfatprogs',
        'mount.exfat-fuse=exfat-fuse',
        'losetup=mount',
        'mount',
        'strace',
        'perl=perl-base',
        IP,
        NFT,
      ],
    },
    'e2e/faults/**/*.test.ts',
  ),
  e2e('grpc', {
    concurrency: 2,
    build: '../../e2e/grpc/build.ts',
    gateFile: 'e2e/grpc/sdks.test.ts',
  }),
  e2e('combinations', { concurrency: 2, build: '../../e2e/combinations/build.ts' }),
  e2e('endurance', { concurrency: 1, build: '../../e2e/combinations/build.ts' }),
  e2e('interop', { concurrency: 3, gateFile: 'e2e/interop/java.test.ts' }),
  e2e('matrix', {
    concurrency: 1,
    needsRoot: true,
    tools: [IP, 'nsenter=util-linux', 'bash'],
    build: '../../e2e/matrix/build.ts',
  }),
  e2e('differential', { concurrency: 1 }),
  e2e('containers', {
    concurrency: 1,
    needsRoot: true,
    // Its Java clients keep their default timeout of 3 s.
    isExclusive: true,
    tools: [
      ...PODMAN,
      'iptables',
      '/usr/lib/podman/aardvark-dns=aardvark-dns',
      '/usr/lib/systemd/systemd=systemd',
      'haproxy',
      'debootstrap',
      'keepalived',
      NFT,
    ],
  }),
  e2e('archives', {
    concurrency: 1,
    needsRoot: true,
    tools: [
      'wine',
      'wineserver=wine64',
      'qemu-aarch64=qemu-user',
      '/usr/aarch64-linux-gnu/lib/libstdc++.so.6=libstdc++6-arm64-cross',
      'debootstrap',
      'unzip',
      'sha256sum=coreutils',
      'mount',
      IP,
    ],
  }),
  e2e('exchange', { concurrency: 3 }),
  e2e('hostile', { concurrency: 1 }),
  e2e('monitoring', {
    concurrency: 2,
    needsRoot: true,
    tools: ['promtool=prometheus', 'prometheus', 'strace', 'mount', 'prlimit=util-linux'],
  }),
  e2e('browser', { concurrency: 2, tools: ['chromium'], gateFile: 'e2e/browser/single.test.ts' }),
  e2e('cli', { concurrency: 2, tools: ['tmux', 'bash', 'busybox', '/usr/bin/rclone=rclone'] }),
  e2e('access', {
    concurrency: 2,
    build: '../../e2e/access/build.ts',
    gateFile: 'e2e/access/clients.test.ts',
  }),
  e2e('package', { isOneProcess: true, gateFile: 'e2e/package/install.test.ts' }),
  e2e('recipes', { concurrency: 1 }),
  e2e('upgrade', { concurrency: 1, gateFile: 'e2e/upgrade/upgrade.test.ts' }),
  e2e(
    'operations',
    { needsRoot: true, tools: [IP, NFT, 'openssl', 'prove=perl'] },
    'e2e/cluster/network/*.test.ts',
  ),
  e2e('kill', { concurrency: 1, gateFile: 'e2e/kill/kill.test.ts' }),
  e2e('frameworks', { concurrency: 1 }),
  e2e('junit', { concurrency: 1 }),
  e2e('site', { concurrency: 1, tools: ['chromium'] }),
  { name: 'real-time', kind: 'long', files: longRealTimeTests },
  e2e('aging', { concurrency: 2, gateFile: 'e2e/aging/*.test.ts' }),
  e2e('transport', { isOneProcess: true }),
]
