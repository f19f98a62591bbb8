import type { Command } from 'commander'
import type { Session } from '../cli/session.ts'
import { createProgram } from '../commands/program.ts'

export interface ListedCommand {
  /** The words after `apogee`. */
  readonly words: readonly string[]
  readonly command: Command
}

/** Returns every command that the help lists, each followed by its subcommands. They can be inspected, but not run. */
export async function allCommands(): Promise<ListedCommand[]> {
  const session = { io: { environment: {} } } as unknown as Session
  const found: ListedCommand[] = []
  for (const top of (await createProgram([], session)).commands) {
    // A program has the administration commands only for the word that it was created with.
    const program = await createProgram([top.name(), '--help'], session)
    found.push(...descendantsOf(program, []).filter(({ words }) => words[0] === top.name()))
  }
  return found
}

function descendantsOf(parent: Command, path: readonly string[]): ListedCommand[] {
  const visible = parent.createHelp().visibleCommands(parent)
  return visible.flatMap((command) => {
    const words = [...path, command.name()]
    return command.name() === 'help' ? [] : [{ words, command }, ...descendantsOf(command, words)]
  })
}
