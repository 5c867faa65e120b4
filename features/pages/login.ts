import type { IncomingMessage } from 'node:http'
import { warnRarely } from '../../node/actor/warn-rarely.ts'
import { ActorDied, type Cancelled, GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions, showGiven } from '../../node/input/read-options.ts'
import { toDate } from '../../node/scopes/times.ts'
import { CancelScope, currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { failAfterLoopTime } from '../../node/scopes/fail-after-loop-time.ts'
import { inContextCopy } from '../../node/scopes/saved-context.ts'
import { decide, type Principal, refusal } from '../../rpc/access/decide.ts'
import type { Need } from '../../rpc/access/needs.ts'
import { MAX_RIGHTS, parseRight, type Right } from '../../rpc/access/rights.ts'
import { userType } from '../../rpc/access/users.ts'
import { USERS_GATEWAY } from '../../rpc/guest/guest-protocol.ts'
import type { GuestAccess } from '../gateway/guest-access.ts'
import type { GuestQuota } from '../gateway/guest-quota.ts'
import type { PageSettings } from './page-options.ts'

/** The time for one call of `authenticate`. @limit Internal */
const AUTHENTICATE_MS = 10_000
/** An `expires` before 1973 is a duration, or in seconds. */
const EARLIEST_EXPIRY = 1e11

/** A checked result of `authenticate`. */
export interface Login {
  readonly user: string
  readonly can: readonly Right[]
  /** Epoch milliseconds, or Infinity. */
  readonly expires: number
}

/** @throws GreenroomError `LOGIN_REFUSED`, or `GATEWAY_BUSY` if the service is at fault. The page sees their messages. */
export async function logIn(authenticate: PageSettings['authenticate'], request: IncomingMessage): Promise<Login> {
  let login: Login | undefined
  try {
    // Session libraries cache the login on the request, where a later check must not find it.
    const fresh = Object.create(request) as IncomingMessage
    const ask = async (): Promise<unknown> => await untilCancelled(currentScope(), Promise.resolve(authenticate(fresh)))
    // Under --no-async-context-frame, an `enterWith` would stay on the HTTP parser, which later connections reuse.
    const returned = await inContextCopy(() => failAfterLoopTime(AUTHENTICATE_MS, ask))
    if (returned) login = readLogin(returned)
  } catch (error) {
    const message = "a page's login could not be checked, because 'authenticate' has failed"
    if (!currentScope().cancelled) warnRarely(authenticate, 'pages', message, error)
    throw new GreenroomError('GATEWAY_BUSY', 'the service could not check the login: try later, or read its log')
  }
  if (login !== undefined && Date.now() < login.expires) return login
  throw new GreenroomError(
    'LOGIN_REFUSED',
    'this page is not logged in, or its login has ended: log in, and join again',
  )
}

/** The rights of one page. An expiry closes the connection instead of refusing calls, so that a renewed login fails none. */
export class LoginAccess implements GuestAccess {
  readonly user: string
  readonly can: readonly Right[]
  expires = Infinity
  readonly quota: GuestQuota
  readonly showError: PageSettings['showError']
  readonly #principal: Principal
  readonly #life = new CancelScope()

  constructor({ user, can }: Login, quota: GuestQuota, showError: PageSettings['showError']) {
    this.user = user
    this.can = can
    this.quota = quota
    this.showError = showError
    this.#principal = { role: 'guest', permits: [{ id: '', can, expires: Infinity }] }
  }

  allows(need: Need): boolean {
    return decide(this.#principal, need, Date.now()).allowed
  }

  require(need: Need): void {
    if (this.#life.cancelled)
      throw new ActorDied(USERS_GATEWAY, 'the page must log in again', { mayHaveRun: false, lost: true })
    if (!this.allows(need))
      throw refusal(need, { allowed: false }, () => "add it to the 'can' that authenticate returns")
  }

  onEnd(listener: (reason: Cancelled) => void): () => void {
    return this.#life.onCancel(listener)
  }

  /** Refuses further requests, and ends watches and streams. */
  end(): void {
    this.expires = 0
    this.#life.cancel('the page must log in again')
  }
}

function readLogin(returned: object): Login {
  const types = { user: userType, can: option.list(rightType, MAX_RIGHTS), expires: expiryType }
  const given = typeof returned === 'object' ? returned : {}
  const { user, can, expires = Infinity } = readOptions<Partial<Login>>('its result', given, types)
  if (user === undefined || can === undefined)
    throw new InvalidArgument("it must return undefined, or both parts of { user: 'ada', can: ['call room#post'] }")
  if (user.endsWith('*') && can.some((right) => right.endsWith(user)))
    throw new InvalidArgument(`the name ${showGiven(user)} makes a right a wildcard: build rights from users' ids`)
  return { user, can, expires }
}

/** A right may be built from a user's name. So it is neither split, trimmed nor normalised into that of another user. */
function rightType(given: unknown, path: string): Right {
  const text = option.string()(given, path)
  if (!/^(?:call|publish|subscribe) /.test(text))
    throw new InvalidArgument(
      `${path} is ${showGiven(text)}, but a user's right begins with call, publish or subscribe, as in 'call room#$watch'`,
    )
  const [right] = parseRight(text)
  if (right === text) return right
  throw new InvalidArgument(`${path} is ${showGiven(given)}: remove its extra spaces, and normalize() its text`)
}

function expiryType(given: unknown, path: string): number {
  const date = toDate(given)
  const time = date instanceof Date ? date.getTime() : date
  if (typeof time === 'number' && time >= EARLIEST_EXPIRY) return time
  throw new InvalidArgument(
    `${path} must be a Date, or milliseconds since 1970 such as Date.now() + 3_600_000 or a token's exp * 1000, got ${showGiven(given)}`,
  )
}
