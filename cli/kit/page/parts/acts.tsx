import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { ActorRow, ActRequest } from '../../routes/messages.ts'
import { post } from '../request.ts'
import { hello, isLive } from '../state.ts'
import { Dialog } from './dialog.tsx'
import { notify } from './toasts.tsx'

const STOPS = {
  drain: ['Drain', 'It leaves its groups, finishes its calls and then stops, with its descendants.'],
  cancel: ['Cancel', 'Its calls are cancelled and it stops, with its descendants.'],
  kill: ['Kill', 'It dies at once with its descendants, and cleans nothing up.'],
} as const
type Stop = keyof typeof STOPS

/** Shows the outcome, and returns whether the act succeeded. */
export async function act(request: ActRequest): Promise<boolean> {
  return await postAct('/act', request)
}

/** The same as {@link act}, for a feature's route. */
export async function postAct(path: string, request: object): Promise<boolean> {
  try {
    notify((await post<{ message: string }>(path, request)).message, 'good')
    return true
  } catch (error) {
    notify((error as Error).message, 'bad')
    return false
  }
}

interface StopButtonProps {
  readonly actor: ActorRow
  readonly how: Stop
  /** The button's text. Default: the verb. */
  readonly label?: string
}

/** A button that stops an actor after a confirmation. A read-only dashboard has none. */
export function StopButton({ actor, how, label: text }: StopButtonProps): VNode | null {
  // The dialog keeps its actor, even if the button's changes meanwhile.
  const [target, setTarget] = useState<ActorRow>()
  const [isBusy, setBusy] = useState(false)
  if (!hello.value?.mayAct) return null
  const [label, effect] = STOPS[how]
  const close = (): void => setTarget(undefined)
  const confirm = (event: SubmitEvent): void => {
    event.preventDefault()
    const reason = new FormData(event.target as HTMLFormElement).get('reason') as string
    setBusy(true)
    void act({ act: how, actor: target!.id, reason }).then(() => setBusy(false))
    close()
  }
  return (
    <>
      <button
        class={how === 'kill' ? 'bad toned' : ''}
        disabled={!isLive.value}
        // A disabled button would lose the focus.
        aria-disabled={isBusy}
        onClick={() => isBusy || setTarget(actor)}
      >
        {text ?? label}
        {isBusy && '…'}
      </button>
      {target && (
        <Dialog title={`${label} ${target.name}?`} onClose={close}>
          <form class="body" onSubmit={confirm}>
            <p>
              {effect} {how === 'kill' && target.parent !== null && 'Its supervisor restarts it, or its nursery fails.'}
            </p>
            <input
              type="text"
              autofocus
              name="reason"
              aria-label="Reason"
              placeholder="Reason, for the history (optional)"
              autocomplete="off"
            />
            <footer>
              <button type="button" onClick={close}>
                Keep it running
              </button>
              <button class="danger">{label}</button>
            </footer>
          </form>
        </Dialog>
      )}
    </>
  )
}
