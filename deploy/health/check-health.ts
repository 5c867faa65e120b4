import { describeError } from '../../node/errors/errors.ts'
import { withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import type { Listener } from '../preload/messages.ts'
import type { PreloadLink } from '../process/preload-link.ts'
import type { ReleaseContext } from '../process/release-context.ts'
import type { Symptom } from './decide-restart.ts'
import { healthStatus } from './health-request.ts'

/** A request for `--health` that takes longer has failed. @limit Internal */
const HEALTH_TIMEOUT_MS = 5_000

/** How servers answer a request for a host or a scheme that is not theirs. */
const REFUSALS_OF_HOST = new Set([301, 302, 307, 308, 400, 403, 421])

export interface FailedCheck {
  readonly symptom: Symptom
  readonly why: string
}

/** The status of `/` on a server. Undefined if it gives none in time, as one that speaks only WebSocket. */
export async function rootStatus(
  listener: Listener | undefined,
  port: number,
  signal: AbortSignal,
): Promise<number | undefined> {
  const request = async (timeout: AbortSignal): Promise<number> =>
    await healthStatus(listener, { port, health: '/' }, timeout)
  // No answer is the result. The caller's next wait reports an abort.
  return await withLoopTimeout(HEALTH_TIMEOUT_MS, request, { signal }).catch(() => undefined)
}

/** Asks one process for `--health`, and returns undefined if it passes. @throws only the signal's reason */
export async function checkHealth(
  { release, sockets }: ReleaseContext,
  link: PreloadLink,
  signal: AbortSignal,
): Promise<FailedCheck | undefined> {
  const port = release.settings!.port!
  const path = release.settings!.health!
  const listener = link.mainListener
  // On the shared port, another instance would answer for it.
  if (listener === undefined && sockets.ports().includes(port))
    return { symptom: 'silent', why: `it no longer listens on port ${port}` }

  async function request(timeout: AbortSignal): Promise<FailedCheck | undefined> {
    try {
      const status = await healthStatus(listener, release.settings!, timeout)
      if (status >= 200 && status < 300) return undefined
      const mayCheckHost = REFUSALS_OF_HOST.has(status) && release.settings!.healthOrigin === undefined
      const cure = mayCheckHost ? `. If it serves only its own domain, give --health https://DOMAIN${path}` : ''
      return { symptom: 'status', why: `${path} answers with status ${status}, and --health needs 2xx${cure}` }
    } catch (error) {
      signal.throwIfAborted()
      if (!timeout.aborted) return { symptom: 'silent', why: `${path} has not answered (${describeError(error)})` }
      const why = `${path} has not answered in ${HEALTH_TIMEOUT_MS} ms`
      if (link.isPingPending) return { symptom: 'blocked', why: `${why}, and its event loop is blocked` }
      return { symptom: 'silent', why }
    }
  }
  return await withLoopTimeout(HEALTH_TIMEOUT_MS, request, { signal })
}
