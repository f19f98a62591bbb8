// A process of a Pool: it answers each job with its result.
import { type Job, simulate } from './simulators.ts'

process.on('message', (job: Job) => {
  void simulate(job).then((result) => process.send!(result))
})
process.on('disconnect', () => process.exit())
