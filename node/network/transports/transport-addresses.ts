const WEBSOCKET =
  /^\/(ip[46]|dns[46]?)\/([^/]+)\/tcp\/(\d+)\/(ws|wss|tls(?:\/sni\/([^/]+))?\/ws)(?:\/http-path\/([^/]+))?(?:\/p2p\/[^/]+)?$/

/**
 * Marks a TCP or unix address as nanomsg. Multiaddrs have no code for it. Registering one would change the whole
 * process.
 */
export const SP_SUFFIX = '/sni/nanomsg'
const SP = /^\/(?:(ip[46]|dns[46]?)\/([^/]+)\/tcp\/(\d+)|unix\/([^/]+))\/sni\/nanomsg(?:\/p2p\/[^/]+)?$/

/** The progress event of a dial whose socket is connected, while the transport's own handshake is still to come. */
export const SOCKET_CONNECTED = 'greenroom:socket-connected'

export interface WebSocketEndpoint {
  readonly url: string
  readonly isSecure: boolean
  readonly hasPath: boolean
  /** The name that the certificate must have, if it is not the URL's host. */
  readonly servername: string | undefined
  readonly family: number
}

/** Where a direct WebSocket address leads; undefined for other addresses. */
export function webSocketEndpoint(address: string): WebSocketEndpoint | undefined {
  const [, kind, host, port, scheme, servername, path = ''] = WEBSOCKET.exec(address) ?? []
  if (kind === undefined) return undefined
  const isSecure = scheme !== 'ws'
  const url = `${isSecure ? 'wss' : 'ws'}://${kind === 'ip6' ? `[${host}]` : host}:${port}/${decodeURIComponent(path)}`
  return { url, isSecure, hasPath: path !== '', servername, family: familyOf(kind) }
}

export type SpEndpoint =
  | { readonly host: string; readonly port: number; readonly family?: number }
  | { readonly path: string }

/** Where a direct nanomsg address leads; undefined for other addresses. */
export function spEndpoint(address: string): SpEndpoint | undefined {
  const [, kind = '', host, port, path] = SP.exec(address) ?? []
  if (path !== undefined) return { path: decodeURIComponent(path) }
  return host === undefined ? undefined : { host, port: Number(port), family: familyOf(kind) }
}

export function isWebSocket(address: string): boolean {
  return WEBSOCKET.test(address)
}

export function isSp(address: string): boolean {
  return SP.test(address)
}

function familyOf(kind: string): number {
  return kind === 'dns' ? 0 : Number(kind.at(-1))
}

/** Whether an address belongs to a test mesh in this process. */
export function isInMemory(address: string): boolean {
  return address.startsWith('/memory/')
}
