// Builds the programs for every version before the tests start, so that the builds do not compete with them.
import { tmpdir } from 'node:os'
import { commandOf } from '../programs/clients.ts'
import { VERSIONS } from './table.ts'

for (const version of VERSIONS) await commandOf(version, tmpdir())
