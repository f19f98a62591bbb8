// Measures the duration of the part of a load that counts, and the resources that server and client used during it.
import { processUsage } from '../measure/process-usage.ts'

export interface WindowReport {
  seconds: number
  serverCpuSeconds: number | null
  serverRssMiB: number | null
  clientCpuSeconds: number
}

export class MeasuredWindow {
  private readonly pid: number
  private readonly startedMs = performance.now()
  private readonly clientCpu = process.cpuUsage()
  private readonly cpuPids: readonly number[]
  private readonly cpuBefore: number | null

  constructor(serverPid: number, groupPids: readonly number[] = []) {
    this.pid = serverPid
    this.cpuPids = groupPids.length > 0 ? groupPids : [serverPid]
    this.cpuBefore = serverPid === 0 ? null : this.cpuSeconds()
  }

  report(): WindowReport {
    const seconds = (performance.now() - this.startedMs) / 1000
    const client = process.cpuUsage(this.clientCpu)
    return {
      seconds,
      serverCpuSeconds: this.cpuBefore === null ? null : this.cpuSeconds() - this.cpuBefore,
      serverRssMiB: this.pid === 0 ? null : processUsage(this.pid).rssMiB,
      clientCpuSeconds: (client.user + client.system) / 1e6,
    }
  }

  private cpuSeconds(): number {
    return this.cpuPids.reduce((sum, pid) => sum + processUsage(pid).cpuSeconds, 0)
  }
}

export async function pause(seconds: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, seconds * 1000))
}
