// The calls that Windows refuses on NTFS, with libuv's error codes. libuv opens files with FILE_SHARE_DELETE and deletes
// them with POSIX semantics, so an open file can be renamed and removed. Node.js lifts the limit on the length of a path.
import { DiskFailure } from '../failures.ts'
import { namesOf } from '../memory/nodes.ts'
import type { DiskState } from './disk-state.ts'
import { Inode } from './inode.ts'
import { Folder } from './name-tree.ts'

const NAME_LENGTH_MAX = 255
/** Node.js can create device names and names with a trailing dot or space, but most other programs cannot remove them. */
const DEVICES = /^(?:con|prn|aux|nul|com\d|lpt\d)(?:\.|$)/i
const CHARACTERS = /[<>:"\\|?*]|[^ -\uffff]|[. ]$/

/** Throws if `path` cannot be created. */
export function checkWindowsPath(call: string, path: string): void {
  for (const name of namesOf(path)) {
    if (name.length > NAME_LENGTH_MAX || DEVICES.test(name) || CHARACTERS.test(name))
      throw new DiskFailure('ENOENT', call, path)
  }
}

/** MoveFileEx cannot replace a folder or an open file, or move a folder that contains an open file. */
export function checkWindowsRename(state: DiskState, source: string, target: string): void {
  checkWindowsPath('rename', target)
  const isMoveRefused = state.find(source) instanceof Folder && isInUse(state, source)
  const isReplaceRefused = state.find(target) instanceof Folder || isInUse(state, target)
  if (isMoveRefused || isReplaceRefused) throw new DiskFailure('EPERM', 'rename', source)
}

function isInUse(state: DiskState, path: string): boolean {
  const node = state.find(path)
  // The directory entry itself counts as one reference.
  if (node instanceof Inode) return node.references > 1
  return [...(node?.children.keys() ?? [])].some((name) => isInUse(state, `${path}/${name}`))
}
