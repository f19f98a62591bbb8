import { isReleaseRun } from '@apogee/base/testing'
import { isNewest } from '../programs/clients.ts'
import { VERSIONS, type Version } from './table.ts'

export const RUN_VERSIONS: readonly Version[] = isReleaseRun()
  ? VERSIONS.filter(isNewest)
  : VERSIONS
