// Measures the duration of the part of a load that counts, and the resources that server and client used during it.
import { mainThreadCpuSeconds, type ProcessUsage, processUsage } from '../measure/process-usage.ts'

export interface WindowReport {
  seconds: number
  serverCpuSeconds: number | null
  serverMainThreadSeconds: number | null
  serverRssMiB: number | null
  clientCpuSeconds: number
}

export class MeasuredWindow {
  private readonly pid: number
  private readonly startedMs = performance.now()
  private readonly clientCpu = process.cpuUsage()
  private readonly serverBefore: ProcessUsage | null
  private readonly mainThreadBefore: number

  constructor(serverPid: number) {
    this.pid = serverPid
    this.serverBefore = serverPid === 0 ? null : processUsage(serverPid)
    this.mainThreadBefore = serverPid === 0 ? 0 : mainThreadCpuSeconds(serverPid)
  }

  report(): WindowReport {
    const seconds = (performance.now() - this.startedMs) / 1000
    const client = process.cpuUsage(this.clientCpu)
    const server = this.serverBefore === null ? null : processUsage(this.pid)
    const serverCpu =
      server === null ? null : server.cpuSeconds - (this.serverBefore?.cpuSeconds ?? 0)
    return {
      seconds,
      serverCpuSeconds: serverCpu,
      serverMainThreadSeconds:
        server === null ? null : mainThreadCpuSeconds(this.pid) - this.mainThreadBefore,
      serverRssMiB: server?.rssMiB ?? null,
      clientCpuSeconds: (client.user + client.system) / 1e6,
    }
  }
}

export async function pause(seconds: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, seconds * 1000))
}
