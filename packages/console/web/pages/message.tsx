import { useMemo, useState } from 'preact/hooks'
import { CallError, callError, type Message } from '../lib/api.ts'
import { bytesOf, hexDump, jsonTokens, textOf } from '../lib/body.ts'
import { decodeInput, isGuessedProtobuf } from '../lib/decoding.ts'
import { download, wholeBody } from '../lib/export.ts'
import { formatBytes } from '../lib/format.ts'
import { useCall } from '../lib/hooks.ts'
import { t } from '../lib/i18n.ts'
import { href, hrefWith, param } from '../lib/route.ts'
import { DecodingForm, GuessNote } from '../parts/decoding.tsx'
import { Badge, Button, Card, Facts, Page, Tabs } from '../parts/frame.tsx'
import { Await, Failure, Notice } from '../parts/notices.tsx'
import { EditButton } from '../parts/send.tsx'
import { TopicLink } from '../parts/values.tsx'
import { Timeline } from './timeline.tsx'

/** More tokens than this are shown without colours, because each would be an element. */
const COLOURED_MAX = 10_000

export function MessagePage(place: { brokerName: string; offsetMsgId: string }) {
  const loaded = useCall('search.at', { ...place, decode: decodeInput() })
  const message = loaded.data
  return (
    <Page
      title={message?.msgId ?? place.offsetMsgId}
      parent={[t('Messages'), href(['messages'], { topic: message?.topic, type: param('type') })]}
      actions={message && <EditButton message={message} />}
    >
      <Await of={loaded}>
        {(data) => (
          <div class="halves">
            <div class="stack">
              <Body message={data} />
              <Details message={data} />
            </div>
            <div class="stack">
              <Timeline message={data} />
            </div>
          </div>
        )}
      </Await>
    </Page>
  )
}

function Body({ message }: { message: Message }) {
  const { body, bodyBytes, msgId } = message
  const protobuf = message.decoded?.protobuf ?? null
  const [error, setError] = useState<CallError>()
  const { bytes, text, tokens } = useMemo(() => {
    const shown = bytesOf(body)
    const decoded = textOf(shown, shown.length < bodyBytes)
    return { bytes: shown, text: decoded, tokens: jsonTokens(protobuf ?? decoded ?? '') }
  }, [body, protobuf])
  const forms = [...(protobuf ? ['protobuf'] : tokens ? ['json'] : []), 'text', 'hex']
  const form =
    forms.find((one) => one === param('body')) ?? ((protobuf ?? text) === null ? 'hex' : forms[0]!)
  const content = () => {
    if (form === 'hex') return hexDump(bytes)
    if (form === 'text') return text ?? new TextDecoder().decode(bytes)
    if (tokens === null) return protobuf
    if (tokens.length > COLOURED_MAX) return tokens.map((token) => token.text).join('')
    return tokens.map((token, at) => (
      <span key={at} class={token.kind}>
        {token.text}
      </span>
    ))
  }
  const save = (): void => {
    wholeBody(message).then(
      (whole) => download(`${msgId}.bin`, [bytesOf(whole)]),
      (cause: unknown) => setError(callError(cause)),
    )
  }
  const titles: Record<string, string> = {
    json: 'JSON',
    protobuf: 'Protobuf',
    text: t('Text'),
    hex: t('Hex'),
  }
  const sizes = { shown: formatBytes(bytes.length), size: formatBytes(bodyBytes) }
  return (
    <Card
      title={t('Body')}
      actions={
        <Button kind="small" onClick={save}>
          {t('Download {size}', sizes)}
        </Button>
      }
    >
      <Tabs
        label="Body format"
        tabs={forms.map((one) => [titles[one]!, hrefWith({ body: one }), one === form])}
      />
      <Failure error={error} />
      {bytes.length < bodyBytes && (
        <Notice
          tone="warning"
          title={t(
            'Showing the first {shown} of {size}. Download the body to see all of it.',
            sizes,
          )}
        />
      )}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll a long body. */}
      <pre class={`body ${form}`} tabIndex={0}>
        {content()}
      </pre>
      {form === 'protobuf' && isGuessedProtobuf(message) && <GuessNote />}
      {message.decoded?.error && <Failure error={new CallError(message.decoded.error)} />}
      {!forms.includes('json') && <DecodingForm />}
    </Card>
  )
}

function Details({ message }: { message: Message }) {
  const {
    brokerName,
    deadLetterReason,
    keys,
    offsetMsgId,
    properties,
    queueId,
    queueOffset,
    sentTo,
    tags,
    topic,
    userProperties,
  } = message
  const factsOf = (names: readonly string[]) =>
    names.map((name) => [name, <code key={name}>{properties[name]}</code>] as const)
  const others = Object.keys(properties).filter((name) => !userProperties.includes(name))
  return (
    <>
      <Card title={t('Details')}>
        <Facts
          facts={[
            [t('Topic'), <TopicLink key="topic" topic={topic} />],
            ...(sentTo === topic
              ? []
              : [[t('Original topic'), <TopicLink key="origin" topic={sentTo} />] as const]),
            ...(deadLetterReason === undefined ? [] : [[t('Reason'), deadLetterReason] as const]),
            [t('Tag'), tags === '' ? '–' : <Badge>{tags}</Badge>],
            [
              t('Keys'),
              <span key="keys" class="words">
                {keys.length === 0
                  ? '–'
                  : keys.map((key) => (
                      <a key={key} href={href(['messages'], { topic, key })}>
                        {key}
                      </a>
                    ))}
              </span>,
            ],
            [t('Queue'), `${brokerName} · ${queueId}${queueOffset < 0 ? '' : ` @${queueOffset}`}`],
            [t('Offset ID'), <code key="id">{offsetMsgId}</code>],
          ]}
        />
      </Card>
      <Card title={t('Properties')}>
        <Facts facts={factsOf(userProperties)} />
        <details>
          <summary>
            {t('{n} RocketMQ system {n|property|properties}', { n: others.length })}
          </summary>
          <Facts facts={factsOf(others)} />
        </details>
      </Card>
    </>
  )
}
