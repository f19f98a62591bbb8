import { type Command, Option } from 'commander'
import type { PrintOptions } from './print-config.ts'

export interface PrintFlags {
  printConfigItem?: boolean
  printImportantConfig?: boolean
  printConfig?: string | true
}

/** Adds RocketMQ's options `-p` and `-m`, and `--print-config`, which can also show where each value comes from. */
export function addPrintOptions(command: Command): Command {
  return command
    .option('-p, --print-config-item', 'print all settings with their values, then exit')
    .option(
      '-m, --print-important-config',
      'print the important settings with their values, then exit',
    )
    .addOption(
      new Option(
        '--print-config [format]',
        'like -p; =json also shows the source of each value',
      ).choices(['text', 'json']),
    )
}

/** Returns what to print; null when no print option was given. */
export function printFormat(flags: PrintFlags): PrintOptions | null {
  const { printConfig, printConfigItem, printImportantConfig } = flags
  const asked = printConfigItem === true || printConfig !== undefined
  if (!asked && printImportantConfig !== true) return null
  return { important: !asked, json: printConfig === 'json' }
}
