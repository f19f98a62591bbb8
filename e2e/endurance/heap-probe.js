// Preloaded into each server. For each request on the Unix socket heap.sock in the working directory, it collects garbage
// and reports the memory in use. It is JavaScript, because loading TypeScript would add a compiler to the measured heap.
import { rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { getHeapSpaceStatistics, writeHeapSnapshot } from 'node:v8'
import { isMainThread } from 'node:worker_threads'

function respond(socket) {
  socket.on('error', () => socket.destroy())
  socket.once('data', (request) => {
    const { snapshotFile } = JSON.parse(String(request))
    if (snapshotFile !== undefined) writeHeapSnapshot(snapshotFile)
    globalThis.gc()
    const { external, heapUsed, rss } = process.memoryUsage()
    // The trusted spaces hold bytecode and the metadata of optimized code.
    const spaces = getHeapSpaceStatistics().filter((one) =>
      /^(?:code|trusted)_/.test(one.space_name),
    )
    const code = spaces.reduce((sum, one) => sum + one.space_used_size, 0)
    socket.end(JSON.stringify({ heap: heapUsed, code, external, rss }))
  })
}

if (isMainThread) {
  rmSync('heap.sock', { force: true })
  createServer(respond).listen('heap.sock').unref()
}
