// The address holds the view and all its choices, as in #/actors?q=cart&sort=cpu.
import { signal } from '@preact/signals'
import { tryToken } from './stored.ts'

type Choices = Readonly<Record<string, string | undefined>>

export const route = signal<{ readonly view: string; readonly choices: Choices }>({ view: '', choices: {} })

export function followAddress(): void {
  addEventListener('hashchange', readAddress)
  readAddress()
}

export function href(view: string, choices: Choices = {}): string {
  const query = String(
    new URLSearchParams(Object.entries(choices).flatMap(([key, value]) => (value ? [[key, value]] : []))),
  )
  return `#/${view}${query && `?${query}`}`
}

/** The current address with some choices changed. */
export function hrefWith(choices: Choices): string {
  return href(route.value.view, { ...route.value.choices, ...choices })
}

/** Changes choices without adding a step to the browser's history. */
export function choose(choices: Choices): void {
  history.replaceState(null, '', hrefWith(choices))
  readAddress()
}

function readAddress(): void {
  // A view may follow the token, as in #token=…/actor?id=cart.
  const [hasToken, given, rest] = /^#token=(\w*)#?(\/.+)?/.exec(location.hash) ?? []
  if (given) tryToken(given)
  if (hasToken) history.replaceState(null, '', rest ? `#${rest}` : hrefWith({}))
  const [, view = '', query] = /^#\/([^?]*)\??(.*)$/.exec(location.hash) ?? []
  const choices = Object.fromEntries(new URLSearchParams(query))
  const before = route.value
  if (view !== before.view || ['id', 'page', 'before'].some((key) => choices[key] !== before.choices[key]))
    scrollTo(0, 0)
  route.value = { view, choices }
}
