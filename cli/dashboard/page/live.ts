// Reads the live stream while the page is visible, and tells the server what is on screen.
import { effect, signal } from '@preact/signals'
import { type Focus, MAX_VISIBLE_ACTORS, PAGE_HEARTBEAT_MS, type Update } from '../../kit/routes/messages.ts'
import { post, request } from '../../kit/page/request.ts'
import { route } from '../../kit/page/route.ts'
import { applyUpdate, connection, hello, openedId, refusal } from '../../kit/page/state.ts'
import { settleToken, token } from '../../kit/page/stored.ts'

const RETRY_MS = 1_500
const FOCUS_MS = 1_000

export function connect(): void {
  const isHidden = signal(document.hidden)
  document.addEventListener('visibilitychange', () => {
    isHidden.value = document.hidden
  })
  effect(() => {
    connection.value = token.value === '' ? 'locked' : 'connecting'
    if (isHidden.value || token.value === '') return undefined
    const stop = new AbortController()
    void keepReading(stop.signal)
    return () => stop.abort()
  })
  effect(() => (connection.value === 'open' ? reportFocus(hello.value!.page, openedId.value) : undefined))
}

async function keepReading(stop: AbortSignal): Promise<void> {
  while (!stop.aborted) {
    const refused = await read(stop).catch(() => undefined)
    if (stop.aborted) return
    refusal.value = refused?.text
    connection.value = refused?.status === 401 ? 'locked' : 'lost'
    if (refused?.status === 401) return settleToken(false)
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS))
  }
}

/** Applies updates until the stream ends. Returns the server's refusal, if any. */
async function read(stop: AbortSignal): Promise<{ status: number; text: string } | undefined> {
  const over = new AbortController()
  // A broken tunnel may leave the socket open.
  const watch = (): number => setTimeout(() => over.abort(), 4 * PAGE_HEARTBEAT_MS)
  let watchdog = watch()
  try {
    const response = await request('/live', { signal: AbortSignal.any([stop, over.signal]) })
    if (!response.ok) return { status: response.status, text: await response.text() }
    settleToken(true)
    const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader()
    for (let rest = ''; ;) {
      const { done, value } = await reader.read()
      if (done || stop.aborted) return undefined
      clearTimeout(watchdog)
      watchdog = watch()
      const lines = value.split('\n')
      lines[0] = rest + lines[0]
      rest = lines.pop()!
      for (const line of lines) applyUpdate(JSON.parse(line) as Update)
    }
  } finally {
    clearTimeout(watchdog)
    over.abort()
  }
}

/** Requests are sent one after another, so that an older focus cannot overtake a newer one. */
let reporting: Promise<unknown> = Promise.resolve()

function reportFocus(page: string, actor: string | undefined): () => void {
  let sent = ''
  const report = (): void => {
    const focus: Focus = { page, actor, visible: visibleActors(), gossip: route.peek().view === 'stage' }
    if (sent === JSON.stringify(focus)) return
    sent = JSON.stringify(focus)
    reporting = reporting
      .then(async () => await post('/focus', focus, AbortSignal.timeout(PAGE_HEARTBEAT_MS)))
      .catch(() => {
        // The next report tries again.
        sent = ''
      })
  }
  report()
  const timer = setInterval(report, FOCUS_MS)
  return () => clearInterval(timer)
}

function visibleActors(): string[] {
  const ids = new Set<string>()
  for (const element of document.querySelectorAll<HTMLElement>('[data-actor]')) {
    const { top, bottom } = element.getBoundingClientRect()
    if (bottom > 0 && top < innerHeight) ids.add(element.dataset['actor']!)
  }
  return [...ids].slice(0, MAX_VISIBLE_ACTORS)
}
