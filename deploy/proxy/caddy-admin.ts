import { once } from 'node:events'
import { type IncomingMessage, request, type RequestOptions } from 'node:http'
import { connect, type NetConnectOpts } from 'node:net'
import { text } from 'node:stream/consumers'
import { truncate } from '../../node/actor/safe-text.ts'
import { describeError, GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { codeOf } from '../../node/files/private-files.ts'
import * as shape from '../../node/input/shapes.ts'
import { splitHostPort } from '../../node/network/read-addresses.ts'
import { currentScope, currentSignal } from '../../node/scopes/cancel-scope.ts'

/** How long `proxy --follow` waits for an answer of Caddy. @limit Internal */
const CADDY_ANSWER_MS = 60_000
/** How long it waits for a port on its own machine. @limit Internal */
export const LOCAL_PROBE_MS = 2_000
/** Attempts at a request whose connection Caddy resets. @limit Internal */
// Each load restarts the admin endpoint, which can hit the next request.
const MAX_CADDY_ATTEMPTS = 3

const REFUSAL = shape.object({ error: shape.string })

/** The admin endpoint of a Caddy on this machine. */
export class CaddyAdmin {
  /** As Caddy writes it. */
  readonly address: string
  readonly #target: RequestOptions

  /** @throws InvalidArgument */
  constructor(given: string) {
    const [, socketPath] = /^unix\/(\/[^\s"{}]+)$/.exec(given) ?? []
    const { host, port } = splitHostPort(given.replace(/^http:\/\/|\/$/g, '')) ?? {}
    if (socketPath === undefined && (port === undefined || !/^[\w.:-]*$/.test(host!)))
      throw new InvalidArgument('--admin takes an address such as localhost:2019 or unix//run/caddy/admin.sock')
    const name = host || 'localhost'
    this.address = socketPath === undefined ? `${name.includes(':') ? `[${name}]` : name}:${port}` : given
    // On a Unix socket, Caddy 2.6 accepts only an empty name.
    this.#target =
      socketPath === undefined ? { host: name, port } : { socketPath, setHost: false, headers: { host: '' } }
  }

  /** Why the endpoint takes no connection, if so. It sends no request, because Caddy logs each. */
  async whySilent(): Promise<string | undefined> {
    const { socketPath: path, host, port } = this.#target
    const why = await whyNoConnection(path === undefined ? { host: host!, port: Number(port) } : { path })
    return why && `its admin endpoint ${this.address} takes no connection (${why})`
  }

  /** The running configuration; null if it has none. @throws GreenroomError `CADDY_UNREACHABLE`, `CADDY_REFUSED` */
  async config(): Promise<unknown> {
    return JSON.parse(await this.#ask('GET', '/config/')) as unknown
  }

  /** Replaces the configuration. After a refusal, Caddy keeps the one that it has. @throws as {@link config} does */
  async load(caddyfile: string): Promise<void> {
    await this.#ask('POST', '/load', caddyfile)
  }

  /** Only parses a configuration, and returns its JSON form. @throws as {@link config} does */
  async adapt(caddyfile: string): Promise<unknown> {
    return (JSON.parse(await this.#ask('POST', '/adapt', caddyfile)) as { result?: unknown }).result
  }

  async #ask(method: string, path: string, body?: string): Promise<string> {
    const { status, answer } = await this.#send(method, path, body).catch((cause: unknown) => {
      currentScope().throwIfCancelled()
      const message = `Caddy does not answer at ${this.address} (${describeError(cause)}): start it, or give --admin`
      throw new GreenroomError('CADDY_UNREACHABLE', message, { cause })
    })
    // Caddy writes the warnings of a Caddyfile before it loads that, so an error may follow them under the status 200.
    const refusal = shape.tryReadJson(
      REFUSAL,
      /\{"error":.*/s.exec(status === 200 && path !== '/load' ? '' : answer)?.[0] ?? '',
    )
    if (status === 200 && refusal === undefined) return answer
    throw new GreenroomError('CADDY_REFUSED', `Caddy has refused: ${truncate(refusal?.error ?? answer.trim(), 2_000)}`)
  }

  async #send(method: string, path: string, body?: string): Promise<{ status: number; answer: string }> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#sendOnce(method, path, body)
      } catch (error) {
        if (attempt === MAX_CADDY_ATTEMPTS || !['ECONNRESET', 'EPIPE'].includes(codeOf(error) ?? '')) throw error
      }
    }
  }

  async #sendOnce(method: string, path: string, body?: string): Promise<{ status: number; answer: string }> {
    const signal = AbortSignal.any([currentSignal(), AbortSignal.timeout(CADDY_ANSWER_MS)])
    const sent = request({ ...this.#target, method, path, signal, agent: false })
    // After the answer has begun, its stream gets the error too.
    sent.on('error', () => {}).setHeader('content-type', 'text/caddyfile')
    const [response] = (await once(sent.end(body), 'response')) as [IncomingMessage]
    return { status: response.statusCode!, answer: await text(response) }
  }
}

/** The port that another program holds, if that is why Caddy has refused. Its refusals have no codes. */
export function takenPort(refusal: string): number | undefined {
  return Number(/:(\d+): bind: address already in use/.exec(refusal)?.[1]) || undefined
}

/** Connects, and hangs up. Returns the error's code if that fails. */
export async function whyNoConnection(target: NetConnectOpts): Promise<string | undefined> {
  const socket = connect(target)
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(LOCAL_PROBE_MS) })
    return undefined
  } catch (error) {
    return codeOf(error) ?? describeError(error)
  } finally {
    socket.destroy()
  }
}
