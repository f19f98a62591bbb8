// `npm run generate` writes the reference pages and the console's OpenAPI document.
//
//   NAME...   only these generators
//   --check   write nothing, and exit with 1 if a file is stale
import { generate } from './generate/generators.ts'

process.exitCode = generate(import.meta.dirname, process.argv.slice(2), console.error)
