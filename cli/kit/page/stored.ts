// What the browser keeps between visits. Unlike a cookie, local storage belongs to one port and is never sent.
import { effect, type Signal, signal } from '@preact/signals'

export const token: Signal<string> = signal('')
let formerToken = ''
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

/** Replaces the token, until the server has judged the new one. */
export function tryToken(given: string): void {
  formerToken = token.peek()
  token.value = given
}

/** Goes back to the former token if the new one is wrong, so that an outdated link does not lock the page. */
export function settleToken(isValid: boolean): void {
  const former = formerToken
  formerToken = ''
  if (!isValid && former !== '') token.value = former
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
