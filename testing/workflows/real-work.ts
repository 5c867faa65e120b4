// Sees the real timers, requests and programs that a scenario and its steps have begun. It only listens, until it is disposed of.
import { createHook } from 'node:async_hooks'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'

const REQUEST_STARTS = ['undici:request:create', 'http.client.request.start']
const REQUEST_ENDS = [
  'undici:request:headers',
  'undici:request:error',
  'http.client.response.finish',
  'http.client.request.error',
]

/** Node has no public way to read these fields. */
interface Timer extends NodeJS.Timeout {
  readonly _destroyed: boolean
  readonly _idleTimeout: number
  readonly _repeat: number | null
}

export class RealWork implements Disposable {
  readonly #timers = new Set<Timer>()
  readonly #requests = new Set<unknown>()
  readonly #programs = new Set<{ hasRef(): boolean | undefined }>()
  readonly #stops: (() => unknown)[] = []

  /** @param isWatched whether the calling code belongs to the scenario or a step */
  constructor(isWatched: () => boolean, onTimer: () => void) {
    const init = (_id: number, type: string, _trigger: number, resource: Timer): void => {
      if (type === 'PROCESSWRAP' && isWatched()) this.#programs.add(resource)
      if (type !== 'Timeout' || !isWatched()) return
      this.#timers.add(resource)
      // Its maker may yet call `unref`, as for a timeout that nobody waits for.
      queueMicrotask(() => {
        if (resource.hasRef() && !resource._destroyed) onTimer()
      })
    }
    const hook = createHook({ init, trackPromises: false }).enable()
    this.#stops.push(() => hook.disable())
    this.#listen(REQUEST_STARTS, (request) => isWatched() && this.#requests.add(request))
    this.#listen(REQUEST_ENDS, (request) => this.#requests.delete(request))
  }

  /** Whether an HTTP request waits for its answer, or a program is running. */
  get hasIo(): boolean {
    for (const program of this.#programs) if (program.hasRef() !== true) this.#programs.delete(program)
    return this.#requests.size + this.#programs.size > 0
  }

  hasTimerUnder(ms: number): boolean {
    for (const timer of this.#timers) if (timer._destroyed) this.#timers.delete(timer)
    return this.#timers.values().some((timer) => timer.hasRef() && timer._repeat === null && timer._idleTimeout < ms)
  }

  [Symbol.dispose](): void {
    for (const stop of this.#stops) stop()
  }

  #listen(channels: readonly string[], onRequest: (request: unknown) => void): void {
    const listener = (message: unknown): void => onRequest((message as { request: unknown }).request)
    for (const channel of channels) {
      subscribe(channel, listener)
      this.#stops.push(() => unsubscribe(channel, listener))
    }
  }
}
