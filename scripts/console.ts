// Prints the files of the console as JSON. A server that runs from a checkout calls this at the first visit.
import { join } from 'node:path'
import { consoleFiles } from './build/console-files.ts'

process.stdout.write(JSON.stringify(await consoleFiles(join(import.meta.dirname, '..'))))
