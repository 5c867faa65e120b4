import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { describeError } from '../../../node/errors/errors.ts'
import { SETTLE_MS } from '../deployment.ts'
import type { Listener } from '../preload/messages.ts'
import { healthStatus } from './health-request.ts'
import type { PreloadLink } from './preload-link.ts'
import type { ReleaseContext } from './release-context.ts'

/** Time between two looks at a starting instance. @limit Internal */
const READY_POLL_MS = 50
/** Time between two requests for `--health`. @limit Shipping */
const HEALTH_RETRY_MS = 250
/** A request for `--health` that takes longer is repeated. @limit Shipping */
const HEALTH_TIMEOUT_MS = 10_000

/** Finds out when one process can take over. */
export class Readiness {
  /** What the process has not done yet. */
  lack = 'it has only just started'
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
    if (port === undefined) await this.#untilSettled(settleMs)
    else await this.#untilListening(port, isProven ? 0 : settleMs)
    if (health !== undefined) await this.#untilHealthy(port!, health)
    this.lack = 'its event loop is blocked'
    this.#link.accept()
    while (!this.#link.isAccepting) await this.#pause(READY_POLL_MS)
  }

  /** Without `--port`, the successor of a server must still listen before that server stops. */
  async #untilSettled(settleMs: number): Promise<void> {
    if (settleMs === 0) return
    const [port] = this.#context.sockets.ports()
    await this.#pause(settleMs)
    if (port === undefined) return
    this.lack = `it does not listen on port ${port} like its predecessor; if it should not, add --stop-first`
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
    if (other === undefined) return `it does not listen on port ${port}`
    const cure = `listen on process.env.PORT, or give --port ${other.address.port}`
    return `it listens on port ${other.address.port}, and not on ${port}: ${cure}`
  }

  async #untilHealthy(port: number, path: string): Promise<void> {
    this.lack = `${path} has not answered`
    for (;;) {
      const timeout = AbortSignal.timeout(HEALTH_TIMEOUT_MS)
      try {
        const status = await healthStatus(this.#listener(), port, path, AbortSignal.any([this.#signal, timeout]))
        if (status >= 200 && status < 300) return
        this.lack = `${path} answers with status ${status}, and --health needs 2xx`
      } catch (error) {
        this.#signal.throwIfAborted()
        this.lack = `${path} has not answered ${timeout.aborted ? `in ${HEALTH_TIMEOUT_MS} ms` : `(${describeError(error)})`}`
      }
      await this.#pause(HEALTH_RETRY_MS)
    }
  }

  async #listens(port: number): Promise<boolean> {
    return this.#listener() !== undefined || (this.#wasPortFree && (await this.#connects(port)))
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

  #listener(): Listener | undefined {
    return this.#link.listeners.values().find(({ address }) => address.port === this.#context.release.settings?.port)
  }

  async #pause(ms: number): Promise<void> {
    await delay(ms, undefined, { signal: this.#signal })
  }
}
