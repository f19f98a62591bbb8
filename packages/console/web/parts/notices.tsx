// Errors, problems and findings. Servers write them in English, so each gets a title in the language of the page.
import type { ComponentChildren } from 'preact'
import type { CallError, Problem } from '../lib/api.ts'
import type { Loaded } from '../lib/hooks.ts'
import { type Text, t } from '../lib/i18n.ts'
import type { Tone } from './frame.tsx'

const ERROR_TITLES: Readonly<Record<string, Text>> = {
  ADMIN_NO_PERMISSION: 'You lack a right for this',
  ADMIN_NOT_SUPPORTED: 'The brokers do not offer this',
  ADMIN_BROKER_UNREACHABLE: 'A broker does not answer',
  ADMIN_NAMESRV_UNREACHABLE: 'No NameServer answers',
  ADMIN_TOPIC_NOT_FOUND: 'There is no such topic',
  ADMIN_GROUP_NOT_FOUND: 'There is no such group',
  ADMIN_MESSAGE_NOT_FOUND: 'There is no such message',
  ADMIN_BROKER_NOT_FOUND: 'The broker is not registered',
  ADMIN_USAGE: 'The input is not valid',
  CONSOLE_INPUT_INVALID: 'The input is not valid',
  CONSOLE_LOGIN_FAILED: 'The name or the password is wrong',
  CONSOLE_UNREACHABLE: 'The console does not answer',
}
const PROBLEMS_MAX = 5

export function Notice({
  children,
  title,
  tone,
}: {
  tone: Tone
  title: ComponentChildren
  children?: ComponentChildren
}) {
  return (
    <div class={`notice ${tone}`}>
      <strong>{title}</strong>
      {children}
    </div>
  )
}

/** A sentence of a server. Commands stand between backticks. */
export function Sentence({ text }: { text: string | null | undefined }) {
  if (!text) return null
  return (
    <p lang="en">
      {text.split('`').map((part, at) => (at % 2 === 1 ? <code key={at}>{part}</code> : part))}
    </p>
  )
}

export function Failure({ error }: { error: CallError | undefined }) {
  if (error === undefined) return null
  return (
    <div role="alert">
      <Notice tone="bad" title={t(ERROR_TITLES[error.code] ?? 'The request has failed')}>
        <Sentence text={`${error.message} [${error.code}]`} />
        <Sentence text={error.hint} />
      </Notice>
    </div>
  )
}

export function Problems({
  problems = [],
  title = 'This is incomplete, because not all have answered',
}: {
  problems: readonly Problem[] | undefined
  title?: Text
}) {
  const messages = [...new Set(problems.map(({ message }) => message))]
  if (messages.length === 0) return null
  return (
    <Notice tone="warning" title={t(title)}>
      {messages.slice(0, PROBLEMS_MAX).map((message) => (
        <Sentence key={message} text={message} />
      ))}
      {messages.length > PROBLEMS_MAX && (
        <p>{t('and {n} more', { n: messages.length - PROBLEMS_MAX })}</p>
      )}
    </Notice>
  )
}

export function Loading({ text = 'Loading…' }: { text?: Text }) {
  return (
    <p class="loading" role="status">
      {t(text)}
    </p>
  )
}

/** Shows the answer of a call with its problems, or that it is awaited, or its error. */
export function Await<T extends object>({
  children,
  of: { data, error },
}: {
  of: Loaded<T>
  children: (data: T) => ComponentChildren
}) {
  if (data === undefined) return error === undefined ? <Loading /> : <Failure error={error} />
  return (
    <>
      <Failure error={error} />
      {error !== undefined && (
        <p class="muted">{t('The figures below are from before this error.')}</p>
      )}
      <Problems problems={(data as { problems?: Problem[] }).problems} />
      {children(data)}
    </>
  )
}
