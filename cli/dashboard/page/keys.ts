import { signal } from '@preact/signals'
import { href } from '../../kit/page/route.ts'
import { toggleTheme } from '../../kit/page/stored.ts'
import { VIEWS } from './view-list.ts'

export const overlay = signal<'search' | 'help'>()

/** Opens a dialog, or with `undefined` closes it. */
export function showOverlay(name: typeof overlay.value): void {
  overlay.value = name
}

export const KEYS = [
  ['/', 'Search the mesh'],
  [VIEWS.map((_, index) => index + 1).join(' '), 'Change the view'],
  ['f', 'Filter this view'],
  ['j k', 'Next or previous row'],
  ['Enter', 'Open the row'],
  ['t', 'Light or dark'],
  ['Esc', 'Close, or leave a field'],
  ['?', 'Show these keys'],
] as const

const ACTIONS = new Map<string, () => void>([
  ['/', () => showOverlay('search')],
  ['?', () => showOverlay('help')],
  ['f', () => document.querySelector<HTMLElement>('main input')?.focus()],
  ['j', () => moveFocus(1)],
  ['k', () => moveFocus(-1)],
  ['t', toggleTheme],
  ...VIEWS.map(({ path }, index) => [String(index + 1), () => location.assign(href(path))] as const),
])

export function listenToKeys(): void {
  addEventListener('keydown', (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector('dialog[open]')) return
    const { target, key } = event
    const isField = target instanceof HTMLInputElement || target instanceof HTMLSelectElement
    const action = isField ? key === 'Escape' && (() => target.blur()) : ACTIONS.get(key)
    if (!action) return
    event.preventDefault()
    action()
  })
}

function moveFocus(step: number): void {
  const rows = [...document.querySelectorAll('main :is(tbody tr, li):has(a)')]
  const row = rows[Math.max(0, rows.findIndex((one) => one.contains(document.activeElement)) + step)]
  const link = row?.querySelector<HTMLElement>('.why') ?? row?.querySelector('a')
  link?.focus()
}
