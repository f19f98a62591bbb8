// A worker of a Pool that crashes on seed 0, and hangs when it is asked to end.
import type { Job } from './simulators.ts'

process.on('disconnect', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 60_000))
process.on('message', ({ seed }: Job) => {
  if (seed === 0) process.kill(process.pid, 'SIGKILL')
  else process.send!({ breach: null })
})
