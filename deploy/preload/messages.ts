// What a root and the preload in a deployed process tell each other. Both always come from one build.
import type { AddressInfo } from 'node:net'

/** The variable that holds the {@link PreloadSettings}, as JSON. */
export const PRELOAD_VARIABLE = 'GREENROOM_PRELOAD'

/** Marks a proxy's health checks. The proxy may be of another release, so it must not change. */
export const PROXY_CHECK_HEADER = 'greenroom-check'

export interface PreloadSettings {
  readonly rootPid: number
  /** What the root has added to `NODE_OPTIONS`. */
  readonly nodeOption: string
  /** The value of `--port`. */
  readonly port: number | undefined
  /** Whether the process is an actor, which uses the IPC channel too. */
  readonly isActor: boolean
  /** The addresses of the sockets that the root holds, by key. */
  readonly held: Record<string, Address>
}

/** That of a TCP socket, or the absolute path of a Unix socket. */
export type Address = AddressInfo | string

/** The file of a kept release, which `--assets` has added to the running one. */
export interface KeptAsset {
  /** Below its folder of `--assets`. */
  readonly path: string
  /** Absolute. */
  readonly file: string
}

/** A server that has asked for a shared socket. */
export interface Listener {
  /** The host and port, as the program gave them, or the absolute path. */
  readonly key: string
  readonly address: Address
  /** A port on 127.0.0.1 that reaches only this server. A server on a Unix socket has none. */
  readonly privatePort: number | undefined
  readonly isHttp: boolean
  readonly isTls: boolean
  readonly isHttp2: boolean
}

/** A listening socket as libuv has it. Unlike a `net.Server`, it accepts nothing in the process that receives it. */
export interface SocketHandle {
  onconnection(status: number, client: { close(): void } | undefined): void
  close(): void
}

/** The connections that were still busy when the drain's time was over. */
export interface CutRequests {
  readonly count: number
  /** The first few different ones, as `GET /path`. Only HTTP/1 requests are named. */
  readonly names: readonly string[]
}

export type PreloadMessage =
  /** The preload now reads the root's messages. */
  | { readonly type: 'preload:attached' }
  | { readonly type: 'preload:listening'; readonly listener: Listener }
  /** Comes with the socket, unless the root has sent it. */
  | { readonly type: 'preload:accepting'; readonly listener: Listener }
  | { readonly type: 'preload:closed'; readonly key: string }
  | { readonly type: 'preload:drained'; readonly cut: CutRequests }
  | { readonly type: 'preload:left' }
  | { readonly type: 'preload:pong' }
  | { readonly type: 'preload:collected' }

export interface DrainMessage {
  readonly type: 'preload:drain'
  readonly ms: number
  readonly idleMs: number
  /** For this first part of `ms`, the servers still accept, and fail the proxy's checks. */
  readonly noticeMs: number
  /** Whether the root has closed its sockets, so that no later instance takes their connections. */
  readonly closesPorts: boolean
}

export type RootMessage =
  /** Comes with the socket, if the root holds it. */
  | { readonly type: 'preload:accept'; readonly key: string }
  | DrainMessage
  | { readonly type: 'preload:leave'; readonly why: string }
  /** Closes the connections that are left. */
  | { readonly type: 'preload:cut' }
  | { readonly type: 'preload:ping' }
  | { readonly type: 'preload:collect' }
  | { readonly type: 'preload:assets'; readonly assets: readonly KeptAsset[] }

/** The diagnostics channel on which the preload asks the application's own copy of greenroom to finish its calls. */
export const LEAVE_CHANNEL = 'greenroom:deployment:leave'

/** That copy may be of another release, so this shape must not change. */
export interface LeaveRequest {
  /** Why the host stops the instance. */
  readonly why: string
  waitFor(work: Promise<unknown>): void
}
