/** For each path, the reason why the file may exceed the line limit. */
export type LongFiles = Readonly<Record<string, string>>

/** List only a file with one class whose parts would share their state if it were split. */
export const LONG_FILES: LongFiles = {
  'packages/remoting/src/connection/connection.ts':
    'output, backpressure and memory accounting depend on the state of one socket',
  'packages/store/src/commit-log/commit-log.ts':
    'appends, writes, syncs and rollbacks move the same watermarks',
}
