import { isIPv4 } from 'node:net'
import { describeError, GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'
import { unquote } from '../../node/input/unquote.ts'
import { splitHostPort } from '../../node/network/read-addresses.ts'
import { listenSp, type SpServerOptions } from '../../node/network/transports/sp/sp-server.ts'
import type { SpEndpoint } from '../../node/network/transports/transport-addresses.ts'

export interface LocalServer {
  /** The nanomsg URL to dial. */
  readonly url: string
  close(): Promise<void>
}

/** Reads a nanomsg URL. @throws InvalidArgument unless it is a loopback port or a socket file */
export function readLocalEndpoint(given: string, option: string): SpEndpoint {
  const url = unquote(given)
  const invalid = (why: string): InvalidArgument =>
    new InvalidArgument(`${option} cannot use ${showGiven(url)}: ${why}`)
  const path = /^ipc:\/\/([^\0]+)$/.exec(url)?.[1]
  if (path !== undefined && process.platform === 'win32')
    throw invalid('Node cannot make a named pipe private. Use tcp://127.0.0.1:5555')
  // Node reads a bare number as a port.
  if (path !== undefined) return { path: path.includes('/') ? path : `./${path}` }
  const address = splitHostPort(url.replace(/^tcp[46]?:\/\//, '').replace(/^\*/, '0.0.0.0'))
  if (address === undefined) throw invalid('give a URL like tcp://127.0.0.1:5555 or ipc:///run/shop/nng.sock')
  const host = /^(localhost)?$/i.test(address.host) ? '127.0.0.1' : address.host
  if (host === '::1' || (isIPv4(host) && host.startsWith('127.'))) return { host, port: address.port }
  throw invalid(
    "nanomsg has no authentication, so only loopback and ipc:// are allowed. Run 'greenroom nng' on the client's machine",
  )
}

/** Listens, and gives a socket file to this user alone. @throws GreenroomError `CANNOT_LISTEN` */
export async function listenLocally(endpoint: SpEndpoint, options: SpServerOptions): Promise<LocalServer> {
  // With a chmod after binding, others could connect in between.
  const umask = process.umask(0o077)
  try {
    const server = await listenSp(endpoint, options)
    return { ...server, url: urlOf(endpoint, server.port) }
  } catch (cause) {
    const advice = 'path' in endpoint ? 'a free path in a directory that exists' : 'another port'
    const message = `cannot listen on ${urlOf(endpoint)} (${describeError(cause)}): choose ${advice}`
    throw new GreenroomError('CANNOT_LISTEN', message, { cause })
  } finally {
    process.umask(umask)
  }
}

function urlOf(endpoint: SpEndpoint, port?: number): string {
  if ('path' in endpoint) return `ipc://${endpoint.path}`
  return `tcp://${isIPv4(endpoint.host) ? endpoint.host : `[${endpoint.host}]`}:${port ?? endpoint.port}`
}
