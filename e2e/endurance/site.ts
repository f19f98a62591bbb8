// A running deployment with its bookkeeping, which all workloads share.
import { Activities } from './activities.ts'
import type { Deployment } from './deployment.ts'
import { Ledger } from './ledger.ts'
import type { Schedule } from './schedule.ts'

export interface Site extends Deployment {
  readonly schedule: Schedule
  readonly activities: Activities
  readonly ledger: Ledger
}

export function openSite(deployment: Deployment, schedule: Schedule): Site {
  const activities = new Activities(deployment.name, schedule)
  const ledger = new Ledger((kind) => activities.count(kind))
  return { ...deployment, schedule, activities, ledger }
}
