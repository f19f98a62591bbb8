import { DATA_SETTINGS } from './data-settings.ts'

type Config = ReadonlyMap<string, string>

/** The changes that cost no message, and are only warnings. */
const HARMLESS: Partial<
  Record<(typeof DATA_SETTINGS)[number], (from: string, to: string) => boolean>
> = {
  // Each store has its own files of these kinds, which `config check` measures.
  mappedFileSizeConsumeQueue: () => true,
  mappedFileSizeTimerLog: () => true,
  fileReservedTime: (from, to) => Number(to) > Number(from),
  // Apogee's default, with which it still reads the old retry topics.
  enableRetryTopicV2: (_, to) => to === 'true',
  // The defaults of RocketMQ 4 and of Apogee.
  transactionCheckInterval: (from, to) => from === '60000' && to === '30000',
}

/** Returns where `config` differs from the settings under which the data was written. */
export function dataSettingChanges(
  source: Config,
  config: Config,
): { text: string; hint: string; isHarmless: boolean }[] {
  return DATA_SETTINGS.flatMap((key) => {
    const [from, to] = [source, config].map((one) => one.get(key)?.trim().replaceAll(/\s+/g, ' '))
    if (from === undefined || to === undefined || from === to) return []
    const text = `has ${key}=${to}, but the data was written with ${from}`
    return { text, hint: `set ${key}=${from}`, isHarmless: HARMLESS[key]?.(from, to) ?? false }
  })
}
