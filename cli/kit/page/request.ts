import { useEffect, useRef, useState } from 'preact/hooks'
import { connection, events } from './state.ts'
import { token } from './stored.ts'

/** The shortest time between two runs of a query, in milliseconds. History is sealed each second. */
const REFRESH_MS = 1_500
/** Entries that come with no live event appear after at most this many milliseconds. */
const IDLE_REFRESH_MS = 15_000
/** Milliseconds to wait for more typing. */
const TYPING_MS = 200

export async function request(path: string, init: RequestInit): Promise<Response> {
  return await fetch(path, { ...init, headers: { authorization: `Bearer ${token.peek()}` } })
}

/** @throws Error with the server's message */
export async function post<T>(path: string, body: object, signal: AbortSignal | null = null): Promise<T> {
  const response = await request(path, { method: 'POST', body: JSON.stringify(body), signal })
  if (!response.ok) throw new Error(await response.text())
  return (await response.json()) as T
}

export interface Answer<T> {
  readonly value?: T
  readonly error?: string
}

/**
 * Runs a query, and again after new events or with a new `revision`. The last answer stays until the next arrives.
 *
 * @param body undefined to send nothing
 * @param followsEvents false for a costly query
 */
export function useQuery<T>(path: string, body: object | undefined, revision = '', followsEvents = true): Answer<T> {
  const [result, setResult] = useState<Answer<T>>({})
  const isFirst = useRef(true)
  const latest = useRef(revision)
  latest.current = revision
  const isOpen = connection.value === 'open'
  useEffect(() => {
    if (!isOpen || body === undefined) return undefined
    const stop = new AbortController()
    let last = { at: -Infinity, events: events.peek(), revision }
    const run = async (): Promise<void> => {
      const started = performance.now()
      const hasNews = followsEvents && events.peek() !== last.events
      if (hasNews || latest.current !== last.revision || started - last.at > IDLE_REFRESH_MS) {
        last = { at: started, events: events.peek(), revision: latest.current }
        const next = await post<T>(path, body, stop.signal).then(
          (value) => ({ value }),
          (error: Error) => ({ error: error.message }),
        )
        if (stop.signal.aborted) return
        setResult(next)
      }
      // A long history is read less often.
      timer = setTimeout(() => void run(), Math.max(REFRESH_MS, 5 * (performance.now() - started)))
    }
    let timer = setTimeout(() => void run(), isFirst.current ? 0 : TYPING_MS)
    isFirst.current = false
    return () => {
      stop.abort()
      clearTimeout(timer)
    }
  }, [path, JSON.stringify(body), isOpen])
  return result
}
