// Records the time of the process of an end-to-end test file. It is loaded with `node --import`.
import { relative } from 'node:path'
import { startStopwatch } from './times.ts'

const timesFile = process.env['APOGEE_TIMES_FILE']
// Workers and forked processes inherit the option, and must not record a time.
delete process.env['APOGEE_TIMES_FILE']

if (timesFile !== undefined) {
  const files = process.argv.slice(1).map((file) => relative('.', file))
  process.on('exit', startStopwatch(files.join(' '), timesFile))
}
