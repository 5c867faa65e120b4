// Sees the real timers, requests and programs that a scenario and its steps have begun. It only listens, until it is disposed of.
import { createHook } from 'node:async_hooks'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { IncomingMessage } from 'node:http'
import { Invocation } from '../../durable/transaction/invocation.ts'

const REQUEST_STARTS = ['undici:request:create', 'http.client.request.start']
const RESPONSE_STARTS = ['undici:request:headers', 'http.client.response.finish']
const REQUEST_ENDS = ['undici:request:trailers', 'undici:request:error', 'http.client.request.error']

interface Request {
  readonly invocation: Invocation | undefined
  /** Only a response of `node:http` has these fields. No channel reports its end. */
  response?: Partial<Pick<IncomingMessage, 'complete' | 'destroyed'>>
}

/** Node has no public way to read these fields. */
interface Timer extends NodeJS.Timeout {
  readonly _destroyed: boolean
  readonly _idleTimeout: number
  readonly _repeat: number | null
}

export class RealWork implements Disposable {
  readonly #timers = new Set<Timer>()
  readonly #requests = new Map<unknown, Request>()
  readonly #programs = new Set<{ hasRef(): boolean | undefined }>()
  /** A handle of zlib has a buffer only while it is working. */
  readonly #zlibHandles = new Set<{ readonly buffer?: unknown }>()
  readonly #stops: (() => unknown)[] = []

  /** @param isWatched whether the calling code belongs to the scenario or a step */
  constructor(isWatched: () => boolean, onTimer: () => void) {
    const init = (_id: number, type: string, _trigger: number, resource: Timer): void => {
      if (type === 'PROCESSWRAP' && isWatched()) this.#programs.add(resource)
      // A reused connection has the async context of its first request, so the owner is unknown.
      if (type === 'ZLIB') this.#zlibHandles.add(resource as object)
      if (type !== 'Timeout' || !isWatched()) return
      this.#timers.add(resource)
      // The timer's creator may yet call `unref`, as for a timeout that nobody waits for.
      queueMicrotask(() => {
        if (resource.hasRef() && !resource._destroyed) onTimer()
      })
    }
    const hook = createHook({ init, trackPromises: false }).enable()
    this.#stops.push(() => hook.disable())
    this.#listen(
      REQUEST_STARTS,
      ({ request }) => isWatched() && this.#requests.set(request, { invocation: Invocation.current() }),
    )
    this.#listen(RESPONSE_STARTS, ({ request, response }) => {
      const watched = this.#requests.get(request)
      if (watched !== undefined) watched.response = response
    })
    this.#listen(REQUEST_ENDS, ({ request }) => this.#requests.delete(request))
  }

  /** Whether an HTTP request waits for its answer, or a program is running. */
  get hasIo(): boolean {
    for (const program of this.#programs) if (program.hasRef() !== true) this.#programs.delete(program)
    return this.#programs.size > 0 || this.#requests.values().some(({ response }) => response === undefined)
  }

  /** Whether a response is being decompressed, or is still arriving for the scenario or a running step. */
  get hasOpenBody(): boolean {
    const isOver = ({ invocation, response }: Request) =>
      invocation?.hasEnded || response?.complete || response?.destroyed
    return !this.#requests.values().every(isOver) || this.#zlibHandles.values().some(({ buffer }) => buffer)
  }

  /** @throws Error if Node has renamed a private field of its timers */
  hasTimerUnder(ms: number): boolean {
    for (const timer of this.#timers) checkPrivateFields(timer)
    for (const timer of this.#timers) if (timer._destroyed) this.#timers.delete(timer)
    return this.#timers.values().some((timer) => timer.hasRef() && timer._repeat === null && timer._idleTimeout < ms)
  }

  [Symbol.dispose](): void {
    for (const stop of this.#stops) stop()
  }

  #listen(channels: readonly string[], onMessage: (message: { request: unknown; response: object }) => void): void {
    const listener = onMessage as (message: unknown) => void
    for (const channel of channels) {
      subscribe(channel, listener)
      this.#stops.push(() => unsubscribe(channel, listener))
    }
  }
}

/** Without these fields, the clock would silently skip past the scenario's real timers. */
function checkPrivateFields(timer: Timer): void {
  const missing = ['_destroyed', '_idleTimeout', '_repeat'].find((field) => !(field in timer))
  if (missing === undefined) return
  throw new Error(
    `checkWorkflows cannot follow the timers of Node ${process.version}, which lack the field ${missing}: upgrade greenroom, or use an earlier Node`,
  )
}
