import type { IncomingMessage } from 'node:http'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions, showGiven } from '../../node/input/read-options.ts'
import type { PointInTime } from '../../node/scopes/times.ts'
import { GUEST_LIMITS } from '../gateway/feature.ts'

/**
 * The default connections, calls, watches and rate of one user at each instance.
 * @limit Pages, with USER_CALLS USER_WATCHES USER_BYTES_PER_SECOND
 */
const USER_CONNECTIONS = 64
const USER_CALLS = 256
const USER_WATCHES = 4_096
const USER_BYTES_PER_SECOND = 16 * 1024 * 1024

/** What `authenticate` returns for a request that is logged in. It holds for one connection. */
export interface PageLogin {
  /** A lasting name or id, of 1 to 256 characters. Presence shows it to other users. */
  readonly user: string
  /**
   * One right in each entry: `call NAMESPACE#NAME`, `publish TOPIC` or `subscribe TOPIC`. A final `*` matches any
   * ending.
   *
   * Topics have no `allow`, so grant each user their topics by name. Build those names from an id. A name that users
   * choose themselves may contain a `*`, which would widen the right, or may be too long.
   *
   * A message does not say who published it. If the sender matters, let the page call a function that publishes the
   * message with the user's name.
   *
   * A change of rights takes minutes, and makes the page reconnect. So if users enter and leave rooms, do not use a topic for each
   * room. Publish to a topic of each user instead.
   */
  readonly can: readonly string[]
  /** When the page must authenticate again: a `Date`, or milliseconds since 1970. Default: `authenticate` is asked again every 4 minutes, while the page stays connected. */
  readonly expires?: PointInTime | number | null | undefined
}

/** Options for `acceptPages`. */
export interface AcceptPagesOptions {
  /** The path of the WebSocket, without a query. Default: `/mesh`. */
  readonly path?: string | undefined
  /**
   * Reads the login from Node's own request, at each connect and reconnect. No middleware has run on it. Returning
   * undefined closes the page's mesh. If it throws or takes over 10 s, a reconnecting page tries again. Required.
   *
   * After `undefined`, `null` or `false`, the page's `joinMesh` rejects with `LOGIN_REFUSED`. After an error, a timeout
   * or any other result, it rejects with `GATEWAY_BUSY`, and the service logs the cause. A page that reconnects
   * continues with the new rights if its user is the same. If its `url` is a function, it closes only at the third
   * refusal.
   *
   * A login without `expires` is checked every 4 minutes, with the same request. After a refusal or a different login, the
   * page is disconnected when no call runs, and reconnects. If it stays busy for 45 s, its streams and watches end, new calls
   * fail with `ActorDied`, and running ones get 10 minutes. A check that throws is repeated every 10 s, and the page stays.
   */
  readonly authenticate: (
    request: IncomingMessage,
  ) => PageLogin | undefined | null | Promise<PageLogin | undefined | null>
  /**
   * Decides whether a page gets an error, thrown or inside a value. It is asked about each `cause` too, and must be
   * synchronous. It gets a thrown value that is no `Error` as the `cause` of one. `false` replaces the error with one of the
   * code `INTERNAL_ERROR`, and logs it under that one's `id`. `undefined` keeps the default. Default: only errors with
   * `expose: true`, and those of a registered class, are shown.
   *
   * - greenroom's errors about the request, such as `NotGranted`, a timeout or a refused argument, are always shown.
   * - An error that quotes the message of a hidden `cause` is hidden too.
   * - For a run, it decides the state's `error` and `waitingFor.error`, also as `view` gets them. If it hides one cause, the
   *   others may be hidden too. `waitingFor.error` is hidden if any cause is, or if the error has over 2 KB.
   */
  readonly showError?: ((error: Error) => boolean | undefined) | undefined
  /**
   * Further origins whose pages may connect, such as `https://app.example`. Default: only that of the request's host.
   *
   * The request's host is its `X-Forwarded-Host` header, or else its `Host` header. The service logs each refusal.
   */
  readonly origins?: readonly string[] | undefined
  /** One user's pages at this instance, 1 to 16,384. Default: 64. */
  readonly maxConnections?: number | undefined
  /**
   * One user's running calls and streams at this instance, 1 to 65,536. Up to 2,048 more wait their turn, each for up to 30 s.
   * The user may have as many subscriptions again. Default: 256.
   */
  readonly maxCalls?: number | undefined
  /** One user's watches at this instance, 1 to 65,536. Default: 4,096, or `maxCalls` if that is higher. */
  readonly maxWatches?: number | undefined
  /** One user's bytes a second at this instance, at least 65,536. Faster traffic is slowed. Default: 16 MiB. */
  readonly maxBytesPerSecond?: number | undefined
}

/** The result of `acceptPages`. Disposing it is the same as `close()`. */
export interface AcceptedPages extends AsyncDisposable {
  /** The number of pages that are connected. */
  readonly connections: number
  /** Stops accepting, gives running calls 5 s, and disconnects the pages, which then reconnect to another instance. */
  close(): Promise<void>
}

export type PageSettings = { readonly [Name in keyof AcceptPagesOptions]-?: NonNullable<AcceptPagesOptions[Name]> }

/** @throws InvalidArgument */
export function readPageOptions(given: AcceptPagesOptions): PageSettings {
  const {
    path = '/mesh',
    authenticate,
    showError = (): undefined => {},
    origins = [],
    maxConnections = USER_CONNECTIONS,
    maxCalls = USER_CALLS,
    maxWatches = Math.max(USER_WATCHES, maxCalls),
    maxBytesPerSecond = USER_BYTES_PER_SECOND,
  } = readOptions<AcceptPagesOptions>('acceptPages', given ?? {}, {
    path: pathType,
    authenticate: option.callback,
    showError: option.callback,
    origins: option.list(originType),
    ...GUEST_LIMITS,
    maxWatches: GUEST_LIMITS.maxCalls,
  })
  if (authenticate === undefined)
    throw new InvalidArgument("acceptPages needs the option 'authenticate', which returns { user, can } or undefined")
  return { path, authenticate, showError, origins, maxConnections, maxCalls, maxWatches, maxBytesPerSecond }
}

/** Returns the path as a browser sends it. */
function pathType(given: unknown, name: string): string {
  if (typeof given === 'string' && /^\/[^?#*]*$/.test(given)) return new URL(`http://host${given}`).pathname
  throw new InvalidArgument(
    `${name} must begin with '/' and have no query or wildcard, as '/mesh', got ${showGiven(given)}`,
  )
}

/** Returns the origin as a browser sends it. An app's own scheme, such as `capacitor:`, counts too. */
function originType(given: unknown, name: string): string {
  const url = typeof given === 'string' && !given.includes('*') ? URL.parse(given) : null
  if (url !== null && url.host !== '' && url.pathname.length <= 1) return `${url.protocol}//${url.host}`
  throw new InvalidArgument(
    `${name} must be an origin without a path or wildcard, such as 'https://app.example', got ${showGiven(given)}`,
  )
}
