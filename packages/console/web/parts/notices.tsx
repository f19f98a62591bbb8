// Errors, problems and findings. Servers write them in English, so each gets a title in the language of the page.

import type { ComponentChildren } from 'preact'
import type { CallError, Problem } from '../lib/api.ts'
import type { Loaded } from '../lib/hooks.ts'
import { type Text, t } from '../lib/i18n.ts'
import { phoneScreen } from '../lib/layout.ts'
import { problemSentence } from '../lib/sentence.ts'
import { textParts } from '../lib/server-text.ts'
import { ownNameServers, state } from '../lib/state.ts'
import type { Tone } from './frame.tsx'

const ERROR_TITLES: Readonly<Record<string, Text>> = {
  ADMIN_NO_PERMISSION: 'Permission denied',
  ADMIN_NOT_SUPPORTED: 'The brokers do not support this',
  ADMIN_BROKER_UNREACHABLE: 'A broker is not responding',
  ADMIN_NAMESRV_UNREACHABLE: 'No NameServer is responding',
  ADMIN_TOPIC_NOT_FOUND: 'Topic not found',
  ADMIN_GROUP_NOT_FOUND: 'Group not found',
  ADMIN_MESSAGE_NOT_FOUND: 'Message not found',
  ADMIN_BROKER_NOT_FOUND: 'The broker is not registered',
  ADMIN_USAGE: 'Invalid input',
  BODY_INVALID: 'The body was not decoded',
  BODY_TOO_DEEP: 'The body was not decoded',
  BODY_TOO_LARGE: 'The body was not decoded',
  CONSOLE_INPUT_INVALID: 'Invalid input',
  CONSOLE_LOGIN_FAILED: 'Incorrect username or password',
  CONSOLE_UNREACHABLE: 'The console is not responding',
}
/** Errors that share their code with others, by the server's remark. */
const REMARK_TITLES: readonly (readonly [RegExp, Text])[] = [
  [/while the broker is running|configBlackList|config in black list/, 'Requires a restart'],
  [/USER_LAST_ADMIN/, 'The cluster needs at least one administrator'],
]
const PROBLEMS_MAX = 5
const INCOMPLETE = 'The results are incomplete because some nodes did not respond'
/** The data that an API call provides, by its name or the prefix of its name. */
const SUBJECTS: Readonly<Record<string, Text>> = {
  'access.audit': 'Audit log',
  'history.events': 'Events',
  'groups.lag': 'Lag',
  'groups.why': 'Diagnosis',
  access: 'Users and rules',
  clients: 'Connections',
  deadLetters: 'Dead letters',
  doctor: 'Diagnosis',
  groups: 'Groups',
  history: 'Charts',
  offsets: 'Lag',
  search: 'Messages',
  topics: 'Topics',
  users: 'Users and rules',
}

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

/** A notice that shows only its title on a phone until it is expanded. */
export function CollapsibleNotice(props: Parameters<typeof Notice>[0]) {
  if (!phoneScreen.matches) return <Notice {...props} />
  return (
    <details class={`notice ${props.tone}`}>
      <summary>
        <strong>{props.title}</strong>
      </summary>
      {props.children}
    </details>
  )
}

/** A sentence of a server. Commands stand between backticks. */
export function Sentence({ text }: { text: string | null | undefined }) {
  if (!text) return null
  return (
    <p>
      <ServerText text={text} />
    </p>
  )
}

export function ServerText({ text }: { text: string }) {
  const parts = textParts(text, ownNameServers())
  return (
    <span lang="en">
      {parts.map((part, at) => (at % 2 === 1 ? <code key={at}>{part}</code> : part))}
    </span>
  )
}

export function Failure({ error }: { error: CallError | undefined }) {
  if (error === undefined) return null
  const title = REMARK_TITLES.find(([remark]) => remark.test(error.message))?.[1]
  const tone = error.code === 'ADMIN_NO_PERMISSION' ? 'info' : 'bad'
  return (
    <div role="alert">
      <Notice tone={tone} title={t(title ?? ERROR_TITLES[error.code] ?? 'The request failed')}>
        <Sentence text={`${error.message} [${error.code}]`} />
        <Sentence text={error.hint} />
      </Notice>
    </div>
  )
}

const partialMessages = (): string[] => [
  ...new Set([...state.partial.values()].flatMap(({ messages }) => messages)),
]

/** Names the incomplete data on display, and the servers that are missing from it. */
export function PartialNotice() {
  const subjects = [...state.partial.values()]
    .filter(({ messages }) => messages.length > 0)
    .map(({ call }) => t(SUBJECTS[call] ?? SUBJECTS[call.split('.')[0]!] ?? 'Brokers'))
  const title = t('The results are incomplete: {subjects}', {
    subjects: [...new Set(subjects)].sort().join(', '),
  })
  return <Reasons messages={partialMessages()} title={title} Frame={CollapsibleNotice} />
}

/** Without a title, it omits the problems that `PartialNotice` shows. */
export function Problems(props: { problems: readonly Problem[] | undefined; title?: Text }) {
  const { problems = [], title = INCOMPLETE } = props
  const shown = title === INCOMPLETE ? partialMessages() : []
  const messages = [...new Set(problems.map(({ message }) => message))]
  return <Reasons messages={messages.filter((one) => !shown.includes(one))} title={t(title)} />
}

function Reasons(props: { messages: readonly string[]; title: string; Frame?: typeof Notice }) {
  const { Frame = Notice, messages, title } = props
  if (messages.length === 0) return null
  return (
    <Frame tone="warning" title={title}>
      {messages.slice(0, PROBLEMS_MAX).map((message) => (
        <Sentence key={message} text={problemSentence(message)} />
      ))}
      {messages.length > PROBLEMS_MAX && (
        <p>{t('and {n} more', { n: messages.length - PROBLEMS_MAX })}</p>
      )}
    </Frame>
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
        <p class="muted">{t('The data below was loaded before this error.')}</p>
      )}
      <Problems problems={(data as { problems?: Problem[] }).problems} />
      {children(data)}
    </>
  )
}
