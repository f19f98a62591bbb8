import type { ComponentChildren } from 'preact'
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { CallError, callError, type Problem } from '../lib/api.ts'
import { t } from '../lib/i18n.ts'
import { state, update } from '../lib/state.ts'
import { Button, Input } from './frame.tsx'
import { Failure, Notice, PartialNotice, Problems } from './notices.tsx'

export interface DialogProps {
  onClose: () => void
}

/** A modal dialog. The browser keeps the focus inside, closes it on Escape, and gives the focus back. */
export function Dialog({
  children,
  onClose,
  title,
}: DialogProps & { title: string; children: (close: () => void) => ComponentChildren }) {
  const dialog = useRef<HTMLDialogElement>(null)
  const id = useId()
  useLayoutEffect(() => dialog.current!.showModal(), [])
  return (
    <dialog ref={dialog} aria-labelledby={id} onClose={onClose}>
      <h2 id={id}>{title}</h2>
      <PartialNotice />
      {children(() => dialog.current?.close())}
    </dialog>
  )
}

/** A button that opens a dialog. */
export function Opener(props: {
  text: string
  label?: string
  kind?: 'primary' | 'danger' | 'small'
  disabled?: boolean
  children: (onClose: () => void) => ComponentChildren
}) {
  const { children, text, ...rest } = props
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <Button {...rest} onClick={() => setOpen(true)}>
        {text}
      </Button>
      {isOpen && children(() => setOpen(false))}
    </>
  )
}

interface ChangeProps extends DialogProps {
  title: string
  /** The text of the button, and that which is shown once the change is made. */
  verb: string
  done: string
  run: () => Promise<{ readonly problems?: readonly Problem[] } | undefined>
  isDestructive?: boolean
  /** False while the input is incomplete, or the loss is not known yet. */
  isReady?: boolean
  /** A name that the user must type first. */
  confirm?: string
  /** The address to go to afterwards. */
  next?: string
  children?: ComponentChildren
}

/** A form that changes the cluster. It stays open after an error, and when a server has not got the change. */
export function Change(props: ChangeProps) {
  const { children, confirm, done, isDestructive, isReady = true, next, run, verb } = props
  const [typed, setTyped] = useState('')
  const [outcome, setOutcome] = useState<{
    isBusy?: true
    error?: CallError
    problems?: readonly Problem[]
  }>({})
  const isBlocked = !isReady || outcome.isBusy === true || typed !== (confirm ?? '')
  // A refresh of the page can remove the dialog before the change ends. A failure must still be shown.
  const form = useRef<HTMLFormElement>(null)
  const fail = (failure: { error: CallError } | { problems: readonly Problem[] }): void => {
    const { message } = 'error' in failure ? failure.error : failure.problems[0]!
    if (form.current === null) update({ toast: message })
    else setOutcome(failure)
  }
  const submit = async (close: () => void): Promise<void> => {
    if (isBlocked) return
    setOutcome({ isBusy: true })
    try {
      const { problems = [] } = (await run()) ?? {}
      if (problems.length > 0) return fail({ problems })
      setOutcome({})
      close()
      if (next !== undefined) location.hash = next
      update({ changes: state.changes + 1, toast: done })
    } catch (error) {
      fail({ error: callError(error) })
    }
  }
  const onSubmit = (event: Event, close: () => void): void => {
    event.preventDefault()
    void submit(close)
  }
  return (
    <Dialog title={props.title} onClose={props.onClose}>
      {(close) => (
        <form ref={form} onSubmit={(event) => onSubmit(event, close)} aria-busy={outcome.isBusy}>
          {children}
          {confirm !== undefined && (
            <Input
              label={t('Type {name} to confirm', { name: confirm })}
              value={typed}
              onInput={setTyped}
            />
          )}
          <Failure error={outcome.error} />
          <Problems
            problems={outcome.problems}
            title="The change was not confirmed by all servers"
          />
          <div class="actions">
            <Button onClick={close}>{t('Cancel')}</Button>
            <button
              type="submit"
              class={isDestructive ? 'primary danger' : 'primary'}
              aria-disabled={isBlocked}
            >
              {verb}
            </button>
          </div>
        </form>
      )}
    </Dialog>
  )
}

/** Says what a change will lose. A line that is `false` is left out. */
export function Loss({ lines }: { lines: readonly (ComponentChildren | false)[] }) {
  return (
    <div role="status">
      <Notice tone="warning" title={t('What will be lost')}>
        <ul>
          {lines.filter(Boolean).map((line, at) => (
            <li key={at}>{line}</li>
          ))}
        </ul>
      </Notice>
    </div>
  )
}

export function invalidInput(message: string): CallError {
  return new CallError({ code: 'CONSOLE_INPUT_INVALID', message })
}
