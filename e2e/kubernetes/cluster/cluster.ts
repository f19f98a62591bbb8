// A Kubernetes cluster with several nodes, in namespaces of this machine, and helm and kubectl to operate it.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type CommandResult, mustRun, runCommand } from '../../harness/processes.ts'
import type { Component } from './component.ts'
import { startControlPlane } from './control-plane.ts'
import { createNetwork, NODES } from './network.ts'
import { startNode } from './node.ts'
import { PodHistory } from './pod-history.ts'
import { enterSandbox, type Sandbox } from './sandbox.ts'
import { createStorage } from './storage.ts'
import { prepareTools, type Tools } from './tools.ts'

const COMMAND_MS = 660_000
const REPORTED_LINES = 25

export class Cluster {
  readonly dir: string
  readonly image: string
  readonly pods: PodHistory
  private readonly bin: string
  private readonly env: Readonly<Record<string, string>>
  private readonly nodes: ReadonlyMap<string, Component>
  private files = 0

  private constructor(sandbox: Sandbox<Tools>, kubeconfig: string) {
    this.dir = sandbox.dir
    this.image = sandbox.tools.image
    this.bin = sandbox.tools.bin
    this.env = { HOME: sandbox.dir, KUBECONFIG: kubeconfig }
    this.pods = new PodHistory(this.dir, join(this.bin, 'kubectl'), kubeconfig)
    this.nodes = new Map(NODES.map((node) => [node.name, startNode(sandbox, node)]))
  }

  /** Call this before the first test: it starts the test file again in a sandbox. The cluster ends with the process. */
  static async start(): Promise<Cluster> {
    const sandbox = await enterSandbox(prepareTools)
    const { dir, tools } = sandbox
    await createNetwork(dir)
    const cluster = new Cluster(sandbox, await startControlPlane(dir, tools.bin))
    const storage = cluster.file({ apiVersion: 'v1', kind: 'List', items: createStorage(dir) })
    await cluster.run('kubectl', 'create', '--validate=false', '-f', storage)
    for (const { name } of NODES) {
      for (const state of ['create', 'condition=Ready'])
        await cluster.run('kubectl', 'wait', `--for=${state}`, '--timeout=600s', `node/${name}`)
    }
    return cluster
  }

  /** Kills all processes of a node, including its containers. */
  async powerOff(node: string): Promise<void> {
    await this.nodes.get(node)!.kill()
  }

  /** Runs helm or kubectl and returns its output. Rejects when it fails. */
  run(program: 'helm' | 'kubectl', ...args: string[]): Promise<string> {
    const options = { command: join(this.bin, program), args, env: this.env, timeoutMs: COMMAND_MS }
    return mustRun(options)
  }

  /** Runs helm or kubectl and returns how it has ended. */
  attempt(program: 'helm' | 'kubectl', ...args: string[]): Promise<CommandResult> {
    return runCommand({
      command: join(this.bin, program),
      args,
      env: this.env,
      timeoutMs: COMMAND_MS,
    })
  }

  /** Runs a script in `dir`, in which helm and kubectl default to `namespace`. */
  shell(namespace: string, script: string): Promise<string> {
    const tools = ['helm', 'kubectl'].map(
      (name) => `${name}() { ${join(this.bin, name)} -n ${namespace} "$@"; }`,
    )
    const args = ['-ec', [...tools, script].join('\n')]
    const options = { command: 'sh', args, cwd: this.dir, env: this.env, timeoutMs: COMMAND_MS }
    return mustRun(options)
  }

  /** Writes a file for helm or kubectl, and returns its path. */
  file(content: string | object): string {
    const path = join(this.dir, `input-${++this.files}.yaml`)
    writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content))
    return path
  }

  /** Runs a step of a test. When it fails, the pods and events of the namespace and the ends of its logs are printed. */
  async reporting(namespace: string, step: () => Promise<void>): Promise<void> {
    try {
      await step()
    } catch (error) {
      const script = `set +e; exec 2>&1
        for pod in $(kubectl get pods -o name); do
          echo "--- $pod"; kubectl logs --tail=${REPORTED_LINES} $pod
        done
        kubectl events; kubectl get pods -o wide; true`
      process.stderr.write(await this.shell(namespace, script))
      throw error
    }
  }
}
