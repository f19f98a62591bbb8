import type { Command } from 'commander'
import { examples, port } from '../../cli/options.ts'
import type { ProcessLog } from '../../process/logging.ts'
import { addPrintOptions, type PrintFlags, printFormat } from '../../process/print-options.ts'
import {
  addServerOptions,
  flagsOf,
  httpFlags,
  type ServerOptions,
  serverAction,
} from '../../process/server-options.ts'

interface NamesrvOptions extends ServerOptions, PrintFlags {
  config?: string
  port?: number
  host?: string
}

export function addNamesrvCommand(program: Command): void {
  const command = program
    .command('namesrv')
    .description('run a NameServer')
    .option('-c, --config <file>', "configuration file (RocketMQ's namesrv.conf)")
    .option('--port <port>', 'port to listen on; 0 picks a free port (listenPort; 9876)', port)
    .option('--host <address>', 'address to listen on (bindAddress; 127.0.0.1)')
  addPrintOptions(command)
  addServerOptions(command).addHelpText(
    'after',
    examples('apogee namesrv', 'apogee namesrv --host 0.0.0.0 -c conf/namesrv.conf'),
  )
  command.action(serverAction('namesrv', run))
}

async function run(options: NamesrvOptions, output: ProcessLog): Promise<void> {
  const { namesrvConfigDefaults, namesrvDump, namesrvSettings } = await import(
    '../../config/namesrv-settings.ts'
  )
  const flags = flagsOf(options.set, [
    ['listenPort', options.port, '--port'],
    ['bindAddress', options.host, '--host'],
    ...httpFlags(options),
  ])
  const sources = { path: options.config, flags, environment: process.env }
  const settings = namesrvSettings(sources)
  const format = printFormat(options)
  if (format !== null) {
    const { printConfig } = await import('../../process/print-config.ts')
    const shown = { ...settings, values: namesrvDump(settings.config) }
    return await printConfig('namesrv', shown, options, format)
  }
  const { startNamesrv } = await import('../../process/namesrv-part.ts')
  const { ServerProcess } = await import('../../process/server-process.ts')
  const server = new ServerProcess(options, output.of())
  server.report(settings.problems)
  const values = { ...namesrvConfigDefaults(), ...settings.config }
  await server.run(
    { name: 'namesrv', roles: ['namesrv'], values, entries: settings.entries },
    async () => {
      const deps = { ...(await server.partDeps(values.useTLS)), shutdown: server.shutdown }
      server.add(await startNamesrv(settings, sources, deps))
    },
  )
}
