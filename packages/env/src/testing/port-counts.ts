// Counts the calls of simulated servers that cost a real process a wake-up, a thread hand-off or a system call.
import type { Clock, Disk, Net, Socket } from '../ports.ts'
import type { SimHost } from '../sim/world.ts'

export type PortCounts = {
  /** Timers that have fired. */
  timers: number
  /** Tasks that waited for a turn of the event loop. */
  turns: number
  /** Asynchronous writes and syncs of open files. */
  handOffs: number
  /** Files that were opened, changed and closed in the background. */
  fileUpdates: number
  /** Socket writes, except those between replicas. */
  socketWrites: number
  peerFrames: number
}

/** Returns counters for the processes that these hosts start from now on. */
export function countPorts(hosts: readonly SimHost[]): PortCounts {
  const counts = {
    timers: 0,
    turns: 0,
    handOffs: 0,
    fileUpdates: 0,
    socketWrites: 0,
    peerFrames: 0,
  }
  for (const host of hosts) {
    const boot = host.boot.bind(host)
    host.boot = () => {
      const env = boot()
      countDisk(env.disk, counts)
      return { ...env, clock: countedClock(env.clock, counts), net: countedNet(env.net, counts) }
    }
  }
  return counts
}

function countedClock(clock: Clock, counts: PortCounts): Clock {
  const counted = (name: keyof PortCounts, task: () => void) => (): void => {
    counts[name]++
    task()
  }
  return {
    monotonicMs: () => clock.monotonicMs(),
    wallMs: () => clock.wallMs(),
    after: (delayMs, task) => clock.after(delayMs, counted('timers', task)),
    soon: (task) => clock.soon(counted('turns', task)),
    endOfEvent: (task) => clock.endOfEvent(task),
  }
}

/** Returns `call` with a preceding call of `note`. */
function noting<Args extends unknown[], Result>(
  call: (...args: Args) => Result,
  note: (...args: NoInfer<Args>) => unknown,
): (...args: Args) => Result {
  return (...args) => {
    note(...args)
    return call(...args)
  }
}

function countDisk(disk: Disk, counts: PortCounts): void {
  const countFiles = (files: readonly unknown[], ..._options: unknown[]): void => {
    counts.fileUpdates += files.length
  }
  disk.writeMany = noting(disk.writeMany.bind(disk), countFiles)
  disk.apply = noting(disk.apply.bind(disk), countFiles)
  const open = disk.open.bind(disk)
  disk.open = (path, options) => {
    const file = open(path, options)
    file.write = noting(file.write.bind(file), () => counts.handOffs++)
    file.sync = noting(file.sync.bind(file), () => counts.handOffs++)
    return file
  }
}

function countedNet(net: Net, counts: PortCounts): Net {
  const counted = (socket: Socket, purpose: string | undefined): Socket => {
    const name = purpose === undefined ? 'socketWrites' : 'peerFrames'
    socket.write = noting(socket.write.bind(socket), () => counts[name]++)
    return socket
  }
  return {
    listen: (options, accept, ready) =>
      net.listen(options, (socket) => accept(counted(socket, options.purpose)), ready),
    connect: (options) => counted(net.connect(options), options.purpose),
    lookup: (host, done) => net.lookup(host, done),
  }
}
