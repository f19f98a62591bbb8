/** A file that is installed on a machine. */
export interface MachineFile {
  /** The absolute path on the machine. */
  readonly path: string
  readonly text: string
  /** The running units that must be reloaded when the file changes. */
  readonly readers: readonly string[]
}

/** The files of one feature on one machine, and the units to start. */
export interface MachinePart {
  readonly files: readonly MachineFile[]
  readonly units: readonly string[]
}

/** Returns the text of a file in the package's `conf` directory. */
export type Shipped = (path: string) => string

export const CONF_DIR = '/etc/apogee'
export const SECRETS_DIR = '/etc/apogee/secrets'
export const TLS_DIR = '/etc/apogee/tls'
export const UNIT_DIR = '/etc/systemd/system'

export function textOf(lines: readonly string[]): string {
  return `${lines.join('\n')}\n`
}
