import type { Command } from 'commander'
import { examples } from '../../cli/options.ts'
import type { Session } from '../../cli/session.ts'

export function addEmbedCommand(program: Command, session: Session): void {
  program
    .command('embed')
    .summary('run a cluster for a test in any language')
    .description(
      `Run an in-memory cluster for a test in any language. Reads one JSON request per
line from stdin, and writes one JSON response per line to stdout. Ends when
stdin closes or the parent process exits, and leaves no files.`,
    )
    .addHelpText('after', examples(`echo '{"op":"start","version":1}' | apogee embed`))
    .action(() =>
      session.perform(async (signal) => {
        const { serveLines } = await import('./serve-lines.ts')
        return await serveLines(session.io, signal)
      }),
    )
}
