// The parts from which every page is put together.
import type { ComponentChildren } from 'preact'
import { useEffect, useId } from 'preact/hooks'
import { type Text, t } from '../lib/i18n.ts'

export type Tone = 'good' | 'warning' | 'bad' | 'info' | 'plain'
type WithChildren<Props> = Props & { children?: ComponentChildren }

export function Page(
  props: WithChildren<{
    title: string
    /** The list to which the subject of the page belongs. */
    parent?: readonly [label: string, href: string]
    actions?: ComponentChildren
  }>,
) {
  const { actions, children, parent, title } = props
  useEffect(() => {
    document.title = `${title} · Apogee`
  }, [title])
  return (
    <>
      <div class="page-head">
        <div>
          {parent && (
            <a class="parent" href={parent[1]}>
              {parent[0]}
            </a>
          )}
          <h1 tabIndex={-1}>{title}</h1>
        </div>
        <div class="actions">{actions}</div>
      </div>
      {children}
    </>
  )
}

export function Card({
  actions,
  children,
  title,
}: WithChildren<{ title?: string; actions?: ComponentChildren }>) {
  return (
    <section class="card">
      {title !== undefined && (
        <div class="card-head">
          <h2>{title}</h2>
          <div class="actions">{actions}</div>
        </div>
      )}
      {children}
    </section>
  )
}

/** Figures in a row of tiles, or facts in a list. */
export function Facts({
  facts,
  isTiles,
}: {
  facts: readonly (readonly [string, ComponentChildren])[]
  isTiles?: boolean
}) {
  return (
    <dl class={isTiles ? 'tiles' : 'facts'}>
      {facts.map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  )
}

export function Tabs({
  label,
  tabs,
}: {
  label: Text
  tabs: readonly (readonly [label: string, href: string, isCurrent: boolean])[]
}) {
  return (
    <nav class="tabs" aria-label={t(label)}>
      {tabs.map(([text, address, isCurrent]) => (
        <a key={text} href={address} aria-current={isCurrent ? 'page' : undefined}>
          {text}
        </a>
      ))}
    </nav>
  )
}

export function Badge({ children, tone = 'plain' }: WithChildren<{ tone?: Tone }>) {
  return <span class={`badge ${tone}`}>{children}</span>
}

export function Button(
  props: WithChildren<{
    onClick: () => void
    kind?: 'primary' | 'danger' | 'small'
    label?: string
    disabled?: boolean
  }>,
) {
  const { children, disabled, kind, label, onClick } = props
  // A button that is disabled would lose the focus of the keyboard.
  return (
    <button
      type="button"
      class={kind}
      aria-label={label}
      aria-disabled={disabled}
      onClick={disabled ? undefined : onClick}
    >
      {children}
    </button>
  )
}

/** A control with its label. `control` gets the attributes that connect the two. */
export function Field(props: {
  label: string
  help?: string
  control: (link: { id: string; 'aria-describedby'?: string }) => ComponentChildren
}) {
  const { control, help, label } = props
  const id = useId()
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {control(help === undefined ? { id } : { id, 'aria-describedby': `${id}-help` })}
      {help !== undefined && <small id={`${id}-help`}>{help}</small>}
    </div>
  )
}

export interface InputProps {
  label: string
  value: string
  onInput: (value: string) => void
  help?: string
  type?: 'number' | 'password' | 'datetime-local'
  required?: boolean
  disabled?: boolean
  autocomplete?: string
  placeholder?: string
  /** Values that the browser offers while the user types. */
  suggestions?: readonly string[] | undefined
}

const SUGGESTIONS_MAX = 50

export function Input({ help, label, onInput, suggestions, type, value, ...rest }: InputProps) {
  const fitting = suggestions?.filter((one) => one.toLowerCase().includes(value.toLowerCase()))
  const control = (link: { id: string }) => (
    <>
      <input
        autocomplete="off"
        spellcheck={false}
        {...link}
        {...rest}
        {...({
          type: type ?? 'text',
          list: fitting && `${link.id}-list`,
          step: type && 1,
        } as object)}
        value={value}
        onInput={(event) => onInput(event.currentTarget.value)}
      />
      {fitting && (
        <datalist id={`${link.id}-list`}>
          {fitting.slice(0, SUGGESTIONS_MAX).map((one) => (
            <option key={one} value={one} />
          ))}
        </datalist>
      )}
    </>
  )
  return <Field label={label} {...(help && { help })} control={control} />
}

export function Select<Value extends string>(props: {
  label: string
  value: Value
  onInput: (value: Value) => void
  options: readonly (readonly [Value, string])[]
}) {
  const { label, onInput, options, value } = props
  const control = (link: { id: string }) => (
    <select
      {...link}
      value={value}
      onChange={(event) => onInput(event.currentTarget.value as Value)}
    >
      {options.map(([one, text]) => (
        <option key={one} value={one}>
          {text}
        </option>
      ))}
    </select>
  )
  return <Field label={label} control={control} />
}

export function Check({
  checked,
  label,
  onInput,
}: {
  label: string
  checked: boolean
  onInput: (checked: boolean) => void
}) {
  return (
    <label class="check">
      <input
        type="checkbox"
        checked={checked}
        onChange={(event) => onInput(event.currentTarget.checked)}
      />
      {label}
    </label>
  )
}
