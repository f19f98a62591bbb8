// Builds the bundle for `npm start`.
import { join } from 'node:path'
import { bundle } from '../build/bundle.ts'
import { PUBLISHED } from '../build/published.ts'
import { rebuild } from './bundle-stamp.js'

const root = join(import.meta.dirname, '..', '..')
const program = PUBLISHED.find(({ name }) => name === 'apogee')

await rebuild(root, (folder) => bundle(root, folder, program))
