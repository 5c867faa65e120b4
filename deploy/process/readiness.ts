import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { checkHealth, rootStatus } from '../health/check-health.ts'
import { scaled, SETTLE_MS } from '../waits.ts'
import type { PreloadLink } from './preload-link.ts'
import type { ReleaseContext } from './release-context.ts'
import { portOf, showAddress } from './shared-sockets.ts'

/** Time between two looks at a starting instance. @limit Internal */
const READY_POLL_MS = 50
/** Time between two requests for `--health`. @limit Internal */
const HEALTH_RETRY_MS = 250

/** Finds out when one process can take over. */
export class Readiness {
  /** What the process has not done yet. */
  lack = 'it has only just started'
  /** Why it has not passed `--health`, if that was waived. */
  unhealthy: string | undefined
  readonly #waiver = new AbortController()
  readonly #context: ReleaseContext
  readonly #link: PreloadLink
  readonly #signal: AbortSignal
  /** Only then does a connection to the port say something about this process. */
  #wasPortFree = false

  /** @param signal ends every wait with an error */
  constructor(context: ReleaseContext, link: PreloadLink, signal: AbortSignal) {
    this.#context = context
    this.#link = link
    this.#signal = signal
  }

  /** Call it before the process starts. */
  async checkPort(): Promise<void> {
    const { release, sockets } = this.#context
    const { port } = release.settings ?? {}
    this.#wasPortFree = port !== undefined && !sockets.ports().includes(port) && !(await this.#connects(port))
  }

  /** Waits until the process is ready, and then until it accepts. @param isProven skips the settling */
  async wait(isProven: boolean): Promise<void> {
    const { start, settings: { port, health } = {} } = this.#context.release
    // An actor has settled in its set-up.
    const settleMs = start === undefined ? 0 : SETTLE_MS
    // Without a port, the time includes the start of the process, so it is not scaled.
    if (port === undefined) await this.#untilSettled(settleMs)
    else await this.#untilListening(port, isProven ? 0 : scaled(settleMs))
    if (health !== undefined) await this.#untilHealthy(health)
    else if (!isProven && this.#context.mustStartHealthy) await this.#untilNoServerError()
    this.lack = 'its event loop is blocked'
    this.#link.accept()
    while (!this.#link.isAccepting) await this.#pause(READY_POLL_MS)
  }

  /** Lets the process become ready without passing `--health`. */
  waiveHealth(): void {
    this.#waiver.abort()
  }

  /** Without `--port`, the successor of a server must still listen before that server stops. */
  async #untilSettled(settleMs: number): Promise<void> {
    if (settleMs === 0) return
    const [address] = Object.values(this.#context.sockets.addresses())
    await this.#pause(settleMs)
    if (address === undefined) return
    this.lack = `it does not listen on ${showAddress(address)} like its predecessor; if it should not, add --stop-first`
    while (this.#link.listeners.size === 0) await this.#pause(READY_POLL_MS)
  }

  /** It looks twice, because a program may first listen only to see that the port is free. */
  async #untilListening(port: number, settleMs: number): Promise<void> {
    for (;;) {
      const didListen = await this.#listens(port)
      this.lack = didListen ? 'it has only just begun to listen' : this.#whyNotListening(port)
      await this.#pause(READY_POLL_MS + (didListen ? settleMs : 0))
      if (didListen && (await this.#listens(port))) return
    }
  }

  #whyNotListening(port: number): string {
    if (this.#context.release.start?.isSimple === false)
      return `it does not listen on port ${port} of localhost, as a script that cannot share its port must`
    const [other] = this.#link.listeners.values()
    const isHeld = this.#context.sockets.ports().includes(port)
    const ifTested = isHeld ? '. If it avoids a port that is in use, add --stop-first' : ''
    if (other === undefined) return `it does not listen on port ${port}${ifTested}`
    const otherPort = portOf(other.address)
    const cure = `listen on process.env.PORT, or give ${otherPort === undefined ? '--no-port' : `--port ${otherPort}`}`
    return `it listens on ${showAddress(other.address)}, and not on ${port}: ${cure}${ifTested}`
  }

  async #untilHealthy(path: string): Promise<void> {
    const waiver = this.#waiver.signal
    // A process that was slow to listen still gets one check.
    const signal = waiver.aborted ? this.#signal : AbortSignal.any([this.#signal, waiver])
    this.lack = `${path} has not answered`
    try {
      do {
        const failure = await checkHealth(this.#context, this.#link, signal)
        if (failure === undefined) return
        this.lack = failure.why
        await this.#pause(HEALTH_RETRY_MS)
      } while (!waiver.aborted)
    } catch (error) {
      if (error !== waiver.reason) throw error
    }
    this.unhealthy = this.lack
  }

  /** Without `--health`, an HTTP server must not answer `/` with 5xx, nor be silent where the old version answers. */
  async #untilNoServerError(): Promise<void> {
    const { release, hasServed } = this.#context
    const port = release.settings?.port ?? portOf(this.#link.listeners.values().next().value?.address ?? '')
    const listener = this.#link.listeners.values().find(({ address }) => portOf(address) === port)
    if (port === undefined || listener?.isHttp === false) return
    for (;;) {
      const status = await rootStatus(listener, port, this.#signal)
      if (status !== undefined && status < 500) return
      // The old version answers on the shared port. If it fails too, as without its database, a rollback must go on.
      const shared = listener && { ...listener, privatePort: port }
      const mayFail = hasServed || status === undefined
      if (mayFail && ((await rootStatus(shared, port, this.#signal)) ?? 500) >= 500) return
      const answer = status === undefined ? 'gives no answer' : `answers with status ${status}`
      this.lack = `/ ${answer}. If that is as it should be, give --port, and --health with another path`
      await this.#pause(HEALTH_RETRY_MS)
    }
  }

  async #listens(port: number): Promise<boolean> {
    return this.#link.mainListener !== undefined || (this.#wasPortFree && (await this.#connects(port)))
  }

  async #connects(port: number): Promise<boolean> {
    const socket = connect({ host: 'localhost', port })
    try {
      await once(socket, 'connect', { signal: this.#signal })
      return true
    } catch {
      // A refusal is the answer. The next pause reports an abort.
      return false
    } finally {
      // It is read to its end, because a reset would be an error in the server.
      socket.on('error', () => {}).setTimeout(SETTLE_MS, () => socket.destroy())
      socket.resume().end().unref()
    }
  }

  async #pause(ms: number): Promise<void> {
    await delay(ms, undefined, { signal: this.#signal })
  }
}
