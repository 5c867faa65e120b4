import type { ComponentChildren, VNode } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { Icon } from './icon.tsx'

interface DialogProps {
  readonly title: string
  readonly onClose: () => void
  readonly children: ComponentChildren
}

/** A modal dialog. The browser traps the focus in it, and gives the focus back. */
export function Dialog({ title, onClose, children }: DialogProps): VNode {
  const ref = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => {
    const dialog = ref.current!
    dialog.showModal()
    return () => dialog.close()
  }, [])
  // The rest of the double click that has opened the dialog must not close it, or press one of its buttons.
  const hasOwnClick = useRef(false)
  const onMouse = (event: MouseEvent): void => {
    hasOwnClick.current ||= event.detail === 1
    const isStray = event.detail > 1 && !hasOwnClick.current
    if (!isStray && event.target !== ref.current) return
    // The default would move the focus.
    event.preventDefault()
    event.stopPropagation()
    if (!isStray && event.type === 'mousedown') onClose()
  }
  return (
    <dialog ref={ref} aria-label={title} onCancel={onClose} onMouseDownCapture={onMouse} onClickCapture={onMouse}>
      <header>
        <h2 class="clip">{title}</h2>
        <button class="plain" aria-label="Close" onClick={onClose}>
          <Icon name="close" />
        </button>
      </header>
      {children}
    </dialog>
  )
}
