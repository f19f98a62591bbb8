import { useState } from 'preact/hooks'
import { type Input as CallInput, call, type Row } from '../lib/api.ts'
import { useCall } from '../lib/hooks.ts'
import { t } from '../lib/i18n.ts'
import { href } from '../lib/route.ts'
import { Change, type DialogProps, invalidInput, Loss } from '../parts/dialog.tsx'
import { Input, Select } from '../parts/frame.tsx'
import { Await, Sentence } from '../parts/notices.tsx'

type Type = NonNullable<CallInput<'topics.create'>['type']>

const TYPES: readonly Type[] = ['normal', 'fifo', 'delay', 'transaction', 'mixed']

export function permissionText(perm: number): string {
  return t((['No access', 'Write only', 'Read only', 'Read and write'] as const)[(perm & 6) / 2]!)
}

export function RemapNote() {
  return (
    <p>
      {t(
        'Changing the writable queues of an existing topic remaps its sharding keys, so new messages may overtake old ones.',
      )}
    </p>
  )
}

export function TopicDialog({ onClose }: DialogProps) {
  const brokers = useCall('cluster.replicas', {}).data?.results
  const [form, setForm] = useState({
    name: '',
    queues: '8',
    type: 'normal' as Type,
    brokerName: '',
  })
  const topic = form.name.trim()
  const run = async () => {
    const [readQueues, writeQueues] = [Number(form.queues), Number(form.queues)]
    // The brokers of 4.x know no types, and a topic without one is normal.
    const type = form.type === 'normal' ? undefined : form.type
    const input = { topic, readQueues, writeQueues, type, brokerName: form.brokerName || undefined }
    // The same request would change a topic that exists.
    if ((await call('topics.preview', input)).exists) {
      throw invalidInput(t('Topic {topic} already exists.', { topic }))
    }
    return await call('topics.create', input)
  }
  const names = [...new Set(brokers?.map(({ brokerName }) => brokerName))]
  return (
    <Change
      title={t('Create topic')}
      verb={t('Create topic')}
      done={t('Topic {topic} was created.', { topic })}
      next={href(['topics', topic])}
      run={run}
      onClose={onClose}
    >
      <Input
        label={t('Name')}
        required
        value={form.name}
        onInput={(name) => setForm({ ...form, name })}
      />
      <div class="pair">
        <Input
          label={t('Queues per broker')}
          type="number"
          required
          value={form.queues}
          onInput={(queues) => setForm({ ...form, queues })}
        />
        <Select
          label={t('Type')}
          value={form.type}
          onInput={(type) => setForm({ ...form, type })}
          options={TYPES.map((one) => [one, one.toUpperCase()])}
        />
      </div>
      <Select
        label={t('Brokers')}
        value={form.brokerName}
        onInput={(brokerName) => setForm({ ...form, brokerName })}
        options={[['', t('All brokers')], ...names.map((one) => [one, one] as const)]}
      />
      {form.brokerName !== '' && <RemapNote />}
    </Change>
  )
}

/** Changes a topic at one broker. */
export function TopicSettingsDialog({
  at: { broker, value },
  onClose,
}: DialogProps & { at: Row<'topics.describe'> }) {
  const { topicName: topic } = value
  const { brokerName } = broker
  const [form, setForm] = useState({
    read: String(value.readQueueNums),
    write: String(value.writeQueueNums),
    perm: String(value.perm & 6),
  })
  const input = {
    topic,
    brokerName,
    readQueues: Number(form.read),
    writeQueues: Number(form.write),
    perm: Number(form.perm) | (value.perm & 1),
  }
  const preview = useCall('topics.preview', input, 3000)
  const run = async () => {
    const isShown =
      preview.data!.loss !== null || (await call('topics.preview', input)).loss === null
    if (isShown) return await call('topics.create', input)
    throw invalidInput(t('Messages have arrived that this change would affect.'))
  }
  return (
    <Change
      title={t('Change {topic} on {broker}', { topic, broker: brokerName })}
      verb={t('Save')}
      done={t('Topic {topic} was updated.', { topic })}
      isDestructive={Boolean(preview.data?.loss)}
      isReady={preview.data !== undefined}
      run={run}
      onClose={onClose}
    >
      <div class="pair">
        <Input
          label={t('Read queues')}
          type="number"
          required
          value={form.read}
          onInput={(read) => setForm({ ...form, read })}
        />
        <Input
          label={t('Write queues')}
          type="number"
          required
          value={form.write}
          onInput={(write) => setForm({ ...form, write })}
        />
      </div>
      <Select
        label={t('Permission')}
        value={form.perm}
        onInput={(perm) => setForm({ ...form, perm })}
        options={[6, 4, 2, 0].map((perm) => [String(perm), permissionText(perm)])}
      />
      {(input.writeQueues !== value.writeQueueNums || (input.perm & 2) !== (value.perm & 2)) && (
        <RemapNote />
      )}
      <Await of={preview}>
        {({ loss }) => loss !== null && <Loss lines={[<Sentence key="loss" text={loss} />]} />}
      </Await>
    </Change>
  )
}
