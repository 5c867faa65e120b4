import { signal } from '@preact/signals'
import type { VNode } from 'preact'
import type { Tone } from '../../routes/messages.ts'
import { Icon } from './icon.tsx'

const TOAST_MS = 6_000

const toasts = signal<readonly { text: string; tone: Tone; close: () => void }[]>([])

/** Shows a message. A failure stays until it is dismissed. */
export function notify(text: string, tone: Tone): void {
  const close = (): void => {
    toasts.value = toasts.value.filter((one) => one.close !== close)
  }
  toasts.value = [...toasts.value, { text, tone, close }]
  if (tone !== 'bad') setTimeout(close, TOAST_MS)
}

export function Toasts(): VNode {
  return (
    <div class="toasts" role="status" aria-label="Messages">
      {toasts.value.map(({ text, tone, close }) => (
        <p key={close}>
          <i class={`dot ${tone}`} />
          <span>{text}</span>
          <button class="plain" aria-label="Dismiss" onClick={close}>
            <Icon name="close" />
          </button>
        </p>
      ))}
    </div>
  )
}
