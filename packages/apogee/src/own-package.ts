// Finds files of the program's own package. This file lies directly below src/, as the published program lies directly
// below dist/, so that the same relative paths work in both.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { gitCommit } from './git-commit.ts'

export interface Build {
  readonly version: string
  /** The first digits of the git commit, or `unknown`. */
  readonly commit: string
}

/** scripts/build/write-package.ts puts this value into published code, which therefore never asks git. */
declare const APOGEE_BUILD: Build | undefined

let build = typeof APOGEE_BUILD === 'undefined' ? null : APOGEE_BUILD

/** Returns the version and the commit of this program. */
export function programBuild(): Build {
  build ??= checkoutBuild()
  return build
}

function checkoutBuild(): Build {
  const manifest = readFileSync(new URL('../package.json', import.meta.url), 'utf8')
  const { version } = JSON.parse(manifest) as { version: string }
  return { version, commit: gitCommit(fileURLToPath(new URL('../../..', import.meta.url))) }
}

/** Returns version and commit for people: `0.2.0 (1a2b3c4d)`. Scripts rely on the version being the first word. */
export function programVersion(): string {
  const { commit, version } = programBuild()
  return `${version} (${commit})`
}

/** Returns the path of the file that starts this program. */
export function launcherPath(): string {
  return fileURLToPath(new URL('../bin/apogee.js', import.meta.url))
}

/** Returns the text of a file in the package's `conf` directory. */
export function shippedFile(path: string): string {
  return readFileSync(new URL(`../conf/${path}`, import.meta.url), 'utf8')
}

/** Returns the program of the console's thread: a file of its own, which bundlers do not find by an import. */
export function consoleWorkerUrl(): URL {
  const isSource = import.meta.url.endsWith('.ts')
  return new URL(isSource ? './console-worker.ts' : './console-worker.js', import.meta.url)
}
