// Records the last known state of every pod, including deleted ones, from a watch of the API server.
import { Component } from './component.ts'

interface PodObject {
  readonly metadata: { readonly uid: string; readonly name: string }
  readonly spec: { readonly nodeName?: string }
  readonly status: {
    readonly containerStatuses?: readonly {
      readonly ready: boolean
      readonly restartCount: number
      readonly state: { readonly terminated?: { exitCode: number; finishedAt: string } }
    }[]
  }
}

/** A pod with one container. The fields change as the pod does. */
export interface Pod {
  readonly name: string
  readonly node: string | undefined
  readonly isReady: boolean
  readonly restarts: number
  readonly exitCode: number | undefined
  readonly finishedAt: string | undefined
}

export class PodHistory {
  private readonly pods = new Map<string, Pod>()

  constructor(dir: string, kubectl: string, kubeconfig: string) {
    const watch = '--raw=/api/v1/pods?watch=true&timeoutSeconds=86400'
    const args = [`--kubeconfig=${kubeconfig}`, 'get', watch]
    new Component(dir, 'pod-watch', kubectl, args).process.onLine((line) => {
      this.record((JSON.parse(line) as { object: PodObject }).object)
    })
  }

  /** Returns the pods whose names begin with `prefix`, the oldest first. */
  named(prefix: string): Pod[] {
    return [...this.pods.values()].filter(({ name }) => name.startsWith(prefix))
  }

  private record({ metadata, spec, status }: PodObject): void {
    const container = status.containerStatuses?.[0]
    const pod: Pod = {
      name: metadata.name,
      node: spec.nodeName,
      isReady: container?.ready ?? false,
      restarts: container?.restartCount ?? 0,
      exitCode: container?.state.terminated?.exitCode,
      finishedAt: container?.state.terminated?.finishedAt,
    }
    this.pods.set(metadata.uid, Object.assign(this.pods.get(metadata.uid) ?? {}, pod))
  }
}
