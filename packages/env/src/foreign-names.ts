/** No topic, queue, table or other Apogee file has a name that begins with a dot, `@`, `#` or `$`. */
const FOREIGN_NAME = new RegExp(
  `^(?:${[
    // .DS_Store, ._*, .Trashes, .nfs*, .fuse_hidden*, .snapshot and .zfs; @eaDir and #recycle of a NAS; $RECYCLE.BIN
    '[.@#$].*',
    String.raw`lost\+found`,
    String.raw`(?:eh)?thumbs\.db`,
    String.raw`desktop\.ini`,
    'System Volume Information',
    'Network Trash Folder',
    'Temporary Items',
    '~snapshot',
    String.raw`Icon\r`,
    String.raw`a?quota\.(?:user|group)`,
    // WSL shows the alternate data streams of a file that was copied from Windows as files.
    String.raw`[^%].*[:\uf03a]Zone\.Identifier`,
  ].join('|')})$`,
  'is',
)

/** Whether an operating system, a file system or a file server has put this name into a folder. */
export function isForeignName(name: string): boolean {
  return FOREIGN_NAME.test(name)
}

/** Returns the names that `Disk.list` reports for a folder with these entries. */
export function listedNames(entries: Iterable<string>): string[] {
  return [...entries].filter((name) => !isForeignName(name)).sort()
}
