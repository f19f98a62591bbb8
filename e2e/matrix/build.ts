// Builds the programs for the versions of this run before the tests start, so that they do not compete.
import { tmpdir } from 'node:os'
import { commandOf } from '../programs/clients.ts'
import { RUN_VERSIONS } from './run-versions.ts'

for (const version of RUN_VERSIONS) await commandOf(version, tmpdir())
