import { randomSeed } from '@apogee/base/testing'
import type { TargetKind } from '../harness/target.ts'

/** BRIDGES_SELF_CHECK=1 uses Apache's servers in place of Apogee's. A test that then fails is wrong itself. */
export const selfCheck: boolean = process.env['BRIDGES_SELF_CHECK'] !== undefined

export const ours: TargetKind = selfCheck ? 'apache' : 'apogee'

export const seed: number = randomSeed()
