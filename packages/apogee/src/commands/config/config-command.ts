import { type Command, Option } from 'commander'
import { ExitCode } from '../../cli/exit-codes.ts'
import { examples } from '../../cli/options.ts'
import type { FileRole } from '../../config/file-role.ts'

interface CheckOptions {
  strict: boolean
  role?: FileRole
}

interface ExplainOptions {
  output: 'text' | 'json'
}

const SERVERS = { broker: 'a broker', namesrv: 'a NameServer', proxy: 'a proxy' } as const

const ACL_CODES = { error: 'CONFIG_ACL_FILE_INVALID', note: 'CONFIG_ACL_FILE_NOTE' } as const

/** Width of the text when it goes to a file or a pipe. */
const COLUMNS = 80

export function addConfigCommand(program: Command): void {
  const config = program
    .command('config')
    .description('check configuration files and explain their settings')
    .addHelpText(
      'after',
      examples('apogee config check conf/broker.conf', 'apogee config explain flushDiskType'),
    )
  config
    .command('check')
    .argument(
      '<file>',
      'broker.conf, namesrv.conf, rmq-proxy.json, tls.properties or plain_acl.yml',
    )
    .description(
      'validate a file and its store without starting a server; exits with 3 if they are unusable',
    )
    .addOption(
      new Option(
        '--role <role>',
        'server type the file is for (default: inferred from its settings)',
      ).choices(['broker', 'namesrv', 'proxy']),
    )
    .option(
      '--strict',
      'also fail on warnings: unknown or duplicate settings, unexpanded placeholders, unimplemented features, unused state in the store',
      false,
    )
    .addHelpText(
      'after',
      examples(
        'apogee config check conf/broker.conf --strict',
        'apogee config check conf/namesrv.conf --role namesrv',
        'apogee config check conf/plain_acl.yml',
      ),
    )
    .action((file: string, options: CheckOptions) => check(file, options))
  config
    .command('explain')
    .argument('<key...>', 'full or partial names of broker.conf or namesrv.conf settings')
    .description('describe settings, with their defaults and allowed values')
    .addOption(
      new Option('-o, --output <form>', 'output format').choices(['text', 'json']).default('text'),
    )
    .addHelpText(
      'after',
      examples(
        'apogee config explain flushDiskType brokerRole',
        'apogee config explain timeout',
        'apogee config explain listenPort -o json',
      ),
    )
    .action((words: string[], options: ExplainOptions) => explain(words, options))
}

/** Checks a configuration file with the same function that a start uses, so that both report the same problems. */
async function check(path: string, options: CheckOptions): Promise<void> {
  const { aclFindingsOf } = await import('./acl-findings.ts')
  const { formatProblem, isFatal, isStoreWarning } = await import('../../config/placed-problem.ts')
  const { roleOfFile } = await import('../../config/file-role.ts')
  const { startProblems } = await import('./start-problems.ts')
  const isAcl = /\.ya?ml$/i.test(path)
  const role = options.role ?? (isAcl ? 'broker' : roleOfFile(path))
  const problems = isAcl ? [] : await startProblems(role, path)
  const counts = { error: 0, warning: 0, info: 0 }
  for (const problem of problems) {
    counts[problem.severity]++
    process.stdout.write(`${formatProblem(problem)}\n`)
  }
  const findings = role === 'broker' ? aclFindingsOf(path, isAcl) : []
  for (const { kind, place, text } of findings) {
    const severity = kind === 'error' ? kind : 'warning'
    counts[severity]++
    process.stdout.write(`${place}: ${severity}: ${text} [${ACL_CODES[kind]}]\n`)
  }
  const isAclFatal = findings.some(({ kind }) => kind === 'error' || options.strict)
  const fatal =
    isFatal(problems, options.strict) ||
    isAclFatal ||
    (options.strict && problems.some(isStoreWarning))
  const verdict = `${fatal ? 'cannot be used' : 'can be used'} by ${SERVERS[role]}`
  process.stdout.write(
    `${path}: ${verdict} (${counts.error} errors, ${counts.warning} warnings, ${counts.info} notes)\n`,
  )
  process.exitCode = fatal ? ExitCode.CONFIG : ExitCode.OK
}

async function explain(words: readonly string[], { output }: ExplainOptions): Promise<void> {
  const { explainJson, explainText, findKeys } = await import('./explain.ts')
  const found = [...new Map(words.flatMap(findKeys).map((one) => [one.row, one])).values()]
  if (output === 'json') {
    const items = found.map(explainJson)
    process.stdout.write(`${JSON.stringify({ items }, null, 2)}\n`)
    return
  }
  const columns = process.stdout.columns ?? COLUMNS
  process.stdout.write(found.map((one) => explainText(one, columns)).join('\n'))
}
