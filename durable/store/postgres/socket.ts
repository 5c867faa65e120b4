// Opens a socket to PostgreSQL, with or without TLS. `pg` could not fall back to plain text, nor encrypt a cancel request.
import { connect, type Socket } from 'node:net'
import { connect as connectTls, TLSSocket } from 'node:tls'
import { unlessAborted } from '../../../node/scopes/on-abort.ts'
import { Fault } from './errors.ts'
import type { Settings } from './settings.ts'
import { handshakeFault, tlsOptions } from './tls.ts'

const SSL_REQUEST = 80_877_103
const CANCEL_REQUEST = 80_877_102

/** The code of the fault when TLS is demanded and the server has none. */
export const NO_TLS = 'NO_TLS'

/** One address of a host. */
export interface Endpoint {
  /** The host's name in the URL, which its certificate must have. For a Unix socket, its folder. */
  readonly name: string
  /** The IP address. A Unix socket has none. */
  readonly address: string | undefined
  readonly port: number
}

/** `offer` goes on in plain text if the server has no TLS. */
export type Encryption = 'none' | 'offer' | 'demand'

export function socketPath({ name, port }: Endpoint): string {
  return `${name.replace(/^@/, '\0')}/.s.PGSQL.${port}`
}

/** @param onTls called when the server has agreed to TLS */
export async function openSocket(
  endpoint: Endpoint,
  encryption: Encryption,
  { settings, signal, onTls }: { settings: Settings; signal: AbortSignal; onTls?: (() => void) | undefined },
): Promise<Socket> {
  const { address, port } = endpoint
  const socket = withoutUncaughtErrors(address === undefined ? connect(socketPath(endpoint)) : connect(port, address))
  try {
    await nextEvent(socket, 'connect', signal)
    socket.setNoDelay(true)
    if (settings.keepAliveMs !== undefined) socket.setKeepAlive(true, settings.keepAliveMs)
    if (encryption === 'none') return socket
    if (settings.tls.isDirect || (await askForTls(socket, signal))) {
      onTls?.()
      return await shakeHands(socket, endpoint, settings, signal)
    }
    if (encryption === 'offer') return socket
    const cure = 'set ssl = on in postgresql.conf, or allow plain text with sslmode=disable in the URL'
    throw new Fault('the server does not support TLS', cure, { code: NO_TLS })
  } catch (error) {
    await destroySocket(socket)
    throw error
  }
}

/** Asks the server to cancel the statement of the session that has `key`. Returns when the server has acted on it. */
export async function sendCancel(
  session: { readonly endpoint: Endpoint; readonly socket: Socket; readonly key: readonly number[] },
  settings: Settings,
  signal: AbortSignal,
): Promise<void> {
  const encryption = session.socket instanceof TLSSocket ? 'demand' : 'none'
  const socket = await openSocket(session.endpoint, encryption, { settings, signal })
  try {
    // PgBouncer drops the request if the client closes first, even by half.
    socket.resume().write(packet(CANCEL_REQUEST, ...session.key))
    await nextEvent(socket, 'close', signal)
  } finally {
    await destroySocket(socket)
  }
}

export async function destroySocket(socket: Socket): Promise<void> {
  if (!socket.closed) await new Promise((closed) => socket.once('close', closed).destroy())
}

async function askForTls(socket: Socket, signal: AbortSignal): Promise<boolean> {
  socket.write(packet(SSL_REQUEST))
  const answer = String(await nextEvent(socket, 'data', signal))
  if (answer === 'S' || answer === 'N') return answer === 'S'
  // A server that cannot start a process sends an error here. Anyone could have written its text.
  throw new Error('the server gave no valid answer to the request for TLS')
}

async function shakeHands(plain: Socket, endpoint: Endpoint, settings: Settings, signal: AbortSignal): Promise<Socket> {
  let socket = plain
  try {
    socket = withoutUncaughtErrors(connectTls({ ...tlsOptions(settings.tls, endpoint.name), socket: plain }))
    await nextEvent(socket, 'secureConnect', signal)
    return socket
  } catch (error) {
    await destroySocket(socket)
    throw handshakeFault(error, settings.tls)
  }
}

/** Like `once` of node:events, but it also fails if the socket closes first. */
async function nextEvent(socket: Socket, event: string, signal: AbortSignal): Promise<unknown> {
  const { promise, resolve, reject } = Promise.withResolvers<unknown>()
  const onClose = (): void => reject(new Error('the server closed the connection'))
  socket.on(event, resolve).on('error', reject).on('close', onClose)
  try {
    return await unlessAborted(promise, signal)
  } finally {
    socket.off(event, resolve).off('error', reject).off('close', onClose)
  }
}

function withoutUncaughtErrors(socket: Socket): Socket {
  // Each wait on the socket has its own listener. An error between two waits also closes the socket.
  return socket.on('error', () => {})
}

/** A message before the login: its length, and then 32-bit numbers. */
function packet(...numbers: number[]): Buffer {
  const bytes = Buffer.alloc(4 * (numbers.length + 1))
  for (const [index, number] of [bytes.length, ...numbers].entries()) bytes.writeInt32BE(number, 4 * index)
  return bytes
}
