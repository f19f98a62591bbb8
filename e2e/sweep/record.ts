// Records the outcomes of Apache's servers. Run it after a change of the samples or variants.
import { writeFileSync } from 'node:fs'
import { sweepApache } from './apache.ts'
import { RECORDED_FILE } from './compare.ts'

writeFileSync(RECORDED_FILE, `${JSON.stringify(await sweepApache(), null, 2)}\n`)
