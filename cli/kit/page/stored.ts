// What the browser keeps between visits. Unlike a cookie, local storage belongs to one port and is never sent.
import { effect, type Signal, signal } from '@preact/signals'

export const token: Signal<string> = signal('')
/** `light` or `dark`; empty to follow the system. */
const theme = signal('')

export function applyPreferences(): void {
  keep('greenroom-token', token)
  keep('greenroom-theme', theme)
  effect(() => {
    document.documentElement.style.colorScheme = theme.value
  })
}

export function toggleTheme(): void {
  const isSystemDark = matchMedia('(prefers-color-scheme: dark)').matches
  const wantsDark = theme.value === '' ? !isSystemDark : theme.value === 'light'
  theme.value = wantsDark === isSystemDark ? '' : wantsDark ? 'dark' : 'light'
}

/** Takes the token from a printed address, or from the token alone. */
export function takeToken(text: string): void {
  token.value = /(?:token=|^)(\w+)(?:\/\w+)?\W*$/.exec(text.trim())?.[1] ?? ''
}

function keep(key: string, value: Signal<string>): void {
  const load = (): void => {
    value.value = localStorage.getItem(key) ?? ''
  }
  try {
    load()
    effect(() => localStorage.setItem(key, value.value))
    addEventListener('storage', load)
  } catch {
    // Storage is blocked, so the value lasts only as long as the page.
  }
}
