import { t } from '../lib/i18n.ts'
import { prefer, state } from '../lib/state.ts'
import { Select } from './frame.tsx'

export function Preferences() {
  const { language, theme, zone } = state.preferences
  return (
    <div class="preferences">
      <Select
        label={t('Language')}
        value={language}
        onInput={(value) => prefer({ language: value })}
        options={[
          ['en', 'English'],
          ['zh', '简体中文'],
        ]}
      />
      <Select
        label={t('Theme')}
        value={theme}
        onInput={(value) => prefer({ theme: value })}
        options={[
          ['system', t('System')],
          ['light', t('Light')],
          ['dark', t('Dark')],
        ]}
      />
      <Select
        label={t('Time zone')}
        value={zone}
        onInput={(value) => prefer({ zone: value })}
        options={[
          ['local', t('Local')],
          ['utc', 'UTC'],
        ]}
      />
    </div>
  )
}
