import { useLayoutEffect, useState } from 'preact/hooks'
import { type CallError, call, callError } from '../lib/api.ts'
import { base64Of } from '../lib/body.ts'
import { decodeInput } from '../lib/decoding.ts'
import { t } from '../lib/i18n.ts'
import { phoneScreen } from '../lib/layout.ts'
import { hrefWith, param } from '../lib/route.ts'
import { prefer, state } from '../lib/state.ts'
import { Field, Input } from './frame.tsx'
import { Failure, Notice } from './notices.tsx'

/** One byte above the server's limit, so that it rejects a larger file without receiving all of it. */
const UPLOAD_BYTES_MAX = 1024 * 1024 + 1

/** Selects the Protobuf type of message bodies and, for a list, the fields that become columns. */
export function DecodingForm({ hasColumns = false }: { hasColumns?: boolean }) {
  const applied = { fields: param('fields') ?? '', type: param('type') ?? '' }
  const [values, setValues] = useState(applied)
  const [isOpenAtFirst] = useState(
    hasColumns && !phoneScreen.matches && applied.fields + applied.type !== '',
  )
  const [error, setError] = useState<CallError>()
  useLayoutEffect(() => setValues(applied), [applied.fields, applied.type])
  const { descriptorSet } = state.preferences
  const submit = (event: Event): void => {
    event.preventDefault()
    location.hash = hrefWith({ fields: values.fields.trim(), type: values.type.trim() })
  }
  const choose = ({ currentTarget }: { currentTarget: HTMLInputElement }): void => {
    const file = currentTarget.files?.[0]
    setError(undefined)
    if (file) loadDescriptorSet(file).catch((cause: unknown) => setError(callError(cause)))
  }
  return (
    <>
      <details open={isOpenAtFirst}>
        <summary>{t(hasColumns ? 'Columns and Protobuf' : 'Protobuf schema')}</summary>
        <form onSubmit={submit}>
          <div class="decoding">
            {hasColumns && (
              <Input
                label={t('Body fields')}
                help={t('Example: {example}', { example: 'order.id, items[0].sku' })}
                value={values.fields}
                onInput={(fields) => setValues({ ...values, fields })}
              />
            )}
            <Field
              label={t('Descriptor set')}
              help={
                descriptorSet
                  ? t('{name} is stored in this browser.', { name: descriptorSet.name })
                  : 'protoc --include_imports -o FILE'
              }
              control={(link) => <input {...link} type="file" onChange={choose} />}
            />
            <Input
              label={t('Protobuf type')}
              suggestions={descriptorSet?.types}
              value={values.type}
              onInput={(type) => setValues({ ...values, type })}
            />
          </div>
          <div class="actions">
            <button type="submit">{t('Apply')}</button>
          </div>
        </form>
      </details>
      <Failure error={error} />
      {applied.type !== '' && decodeInput().messageType === undefined && (
        <Notice
          tone="info"
          title={t('To see field names, choose a descriptor set that contains {type}.', applied)}
        />
      )}
    </>
  )
}

export function GuessNote() {
  return (
    <p class="muted">
      {t('Protobuf was guessed without a schema. Fields are numbered, and values may be misread.')}
    </p>
  )
}

async function loadDescriptorSet(file: File): Promise<void> {
  const base64 = base64Of(new Uint8Array(await file.slice(0, UPLOAD_BYTES_MAX).arrayBuffer()))
  const types = await call('protobuf.types', { descriptorSet: base64 })
  prefer({ descriptorSet: { name: file.name, base64, types } })
}
