import type { Command } from 'commander'
import { examples } from '../../cli/options.ts'
import { addOutputOptions, type OutputFlags } from '../../cli/output/output-options.ts'
import type { Session } from '../../cli/session.ts'
import type { ContextAddFlags } from './context-actions.ts'

/** Adds `apogee context add|list|use|show|remove`. */
export function addContextCommand(program: Command, session: Session): void {
  const context = program
    .command('context')
    .description('named connections: NameServers, credentials, TLS')
    .addHelpText(
      'after',
      `${examples("apogee context add prod -n 'ns1:9876;ns2:9876'", 'apogee context use prod', 'apogee topic list --context staging')}
NameServer addresses, in order of precedence: -n, --context, NAMESRV_ADDR,
APOGEE_CONTEXT, the current context, 127.0.0.1:9876.
`,
    )
  addAdd(context, session)
  addList(context, session)
  addUse(context, session)
  addShow(context, session)
  addRemove(context, session)
}

function addAdd(context: Command, session: Session): void {
  context
    .command('add')
    .argument('<name>', 'letters, digits, dots, dashes')
    .description('add a context')
    .requiredOption(
      '-n, --namesrvAddr <addresses>',
      'NameServer addresses: host:port, separated by ;',
    )
    .option('--description <text>', 'a note that `apogee context list` shows')
    .option('--access-key <key>', 'access key for signing requests; prompts for the secret key')
    .option('--secret-key-file <file>', 'read the secret key from this file; - is standard input')
    .option('--security-token <token>', 'security token for temporary credentials')
    .option('--namespace <name>', 'the namespace of topics and groups in send, consume and tail')
    .option('--tls', 'connect with TLS, trusting the system CAs')
    .option('--tls-ca <file>', 'connect with TLS, trusting the CAs in this PEM file')
    .option('--tls-cert <file>', 'client certificate (PEM)')
    .option('--tls-key <file>', 'private key of the client certificate (PEM)')
    .option(
      '--no-tls-verify',
      'skip server certificate verification; traffic can then be intercepted',
    )
    .option('--replace', 'overwrite an existing context of this name')
    .option('--use', 'make this the current context (automatic for the first one)')
    .addHelpText(
      'after',
      examples(
        'apogee context add dev -n 127.0.0.1:9876',
        'apogee context add prod -n ns1:9876 --access-key app \\',
        '  --secret-key-file secret.txt --tls-ca ca.pem --use',
      ),
    )
    .action((name: string, flags: ContextAddFlags) =>
      session.perform(async () => {
        const { addContext } = await import('./context-actions.ts')
        return await addContext(session.io, name, flags)
      }),
    )
}

function addList(context: Command, session: Session): void {
  const list = context.command('list').description('show all contexts')
  addOutputOptions(list)
    .addHelpText('after', examples('apogee context list', 'apogee context list -o name'))
    .action((flags: OutputFlags) =>
      session.perform(async () => {
        const { listContexts } = await import('./context-actions.ts')
        return await listContexts(session.io, flags)
      }),
    )
}

function addUse(context: Command, session: Session): void {
  context
    .command('use')
    .argument('<name>', 'context name')
    .description('set the current context')
    .addHelpText('after', examples('apogee context use prod'))
    .action((name: string) =>
      session.perform(async () => {
        const { takeContext } = await import('./context-actions.ts')
        return await takeContext(session.io, name)
      }),
    )
}

function addShow(context: Command, session: Session): void {
  const show = context
    .command('show')
    .argument('[name]', 'context name (default: the current context)')
    .description('show a context and its file path; secrets are hidden by default')
    .option('--show-secrets', 'show the secret key too')
  addOutputOptions(show)
    .addHelpText('after', examples('apogee context show', 'apogee context show prod -o json'))
    .action((name: string | undefined, flags: OutputFlags & { showSecrets?: boolean }) =>
      session.perform(async () => {
        const { showContext } = await import('./context-actions.ts')
        return await showContext(session.io, name ?? null, flags)
      }),
    )
}

function addRemove(context: Command, session: Session): void {
  context
    .command('remove')
    .argument('<name>', 'context name')
    .description('remove a context and its credentials')
    .addHelpText('after', examples('apogee context remove old'))
    .action((name: string) =>
      session.perform(async () => {
        const { removeContext } = await import('./context-actions.ts')
        return await removeContext(session.io, name)
      }),
    )
}
