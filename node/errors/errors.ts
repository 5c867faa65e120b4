import { withoutHiddenValues } from './hidden-values.ts'
import { isError, isSuppressed, thrownInOrder } from './is-error.ts'

/** The name and peer id of an actor, as errors and portals show it. */
export interface ActorRef {
  readonly name: string
  readonly id: string
}

/** Formats an actor as `name (abcd1234)`. Peer ids share a prefix, so the suffix is shown. */
export function showActor(actor: ActorRef): string {
  // An actor that never started has no id.
  return actor.id === '' ? actor.name : `${actor.name} (${actor.id.slice(-8)})`
}

/**
 * The base class of greenroom's errors. Test `code`, which is stable; the message is written for people.
 *
 * @example
 * ```ts
 * try {
 *   await portal.run(hi)
 * } catch (error) {
 *   if (error instanceof GreenroomError && error.code === 'NOT_EXPOSED') console.error(error.message)
 * }
 * ```
 */
export class GreenroomError extends Error {
  readonly code: string

  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options)
    this.name = new.target.name
    this.code = code
  }
}

/**
 * The current scope was cancelled. Code `CANCELLED`.
 *
 * A scope absorbs only the instance that it was cancelled with, so another scope's cancellation passes through it.
 */
export class Cancelled extends GreenroomError {
  /** Name of the actor whose code asked for the cancel, or of the scope kind when no actor is running. */
  readonly by: string
  readonly why: string
  /** The first operation that was interrupted, if known, such as `waiting for an actor named 'gretchen'`. */
  during: string | undefined

  constructor(by: string, why: string, options?: ErrorOptions) {
    super('CANCELLED', `cancelled by ${by}: ${why}`, options)
    this.by = by
    this.why = why
  }
}

/** A `failAfter` scope or a call ran out of time. Code `DEADLINE_EXCEEDED`. */
export class DeadlineExceeded extends GreenroomError {
  /** The deadline in milliseconds, as it was given. */
  readonly ms: number

  /** @param during the operation that the deadline interrupted */
  constructor(ms: number, during?: string, options?: ErrorOptions) {
    super('DEADLINE_EXCEEDED', `not done within ${ms} ms${during === undefined ? '' : `, while ${during}`}`, options)
    this.ms = ms
  }
}

/**
 * A function threw in another actor. `cause` is the rebuilt error, and `origin` is the actor that first threw it. Code
 * `REMOTE_ACTOR_ERROR`.
 */
export class RemoteActorError extends GreenroomError {
  readonly origin: ActorRef
  /** Names of the actors that the error passed through, from its origin to the last one before this process. */
  readonly path: readonly string[]
  /** The stack of the remote error, as text; empty when the remote sent none. */
  readonly remoteStack: string

  constructor(origin: ActorRef, path: readonly string[], cause: unknown, remoteStack: string) {
    super('REMOTE_ACTOR_ERROR', `${showActor(origin)} raised ${describeError(cause)}${showPath(path)}`, { cause })
    this.origin = origin
    this.path = path
    this.remoteStack = remoteStack
  }
}

export interface ActorDiedOptions extends ErrorOptions {
  /** Default true. */
  readonly mayHaveRun?: boolean
  /** Default false. */
  readonly lost?: boolean
}

/**
 * The actor behind a portal has ended, or the connection to it was lost. Code `ACTOR_DIED`.
 *
 * Check {@link ActorDied.mayHaveRun} before retrying the call.
 */
export class ActorDied extends GreenroomError {
  readonly actor: ActorRef
  /** False when the call certainly did not start; true when it may have run, wholly or in part. */
  readonly mayHaveRun: boolean
  /** True when only the connection is known to be lost. The actor may become reachable again. */
  readonly lost: boolean

  constructor(actor: ActorRef, how: string, options: ActorDiedOptions = {}) {
    const { mayHaveRun = true, lost = false, ...rest } = options
    super('ACTOR_DIED', (lost ? `${showActor(actor)}: ` : deathOpening(actor)) + how, rest)
    this.actor = { name: actor.name, id: actor.id }
    this.mayHaveRun = mayHaveRun
    this.lost = lost
  }
}

/** The called function is not in the callee's allow-list. Code `NOT_EXPOSED`. */
export class NotExposed extends GreenroomError {
  readonly functionName: string

  constructor(functionName: string, message: string) {
    super('NOT_EXPOSED', message)
    this.functionName = functionName
  }
}

/**
 * The caller lacks a right, so the request was not started. The message has the command that gives the right. Code
 * `NOT_GRANTED`.
 */
export class NotGranted extends GreenroomError {
  /** The missing right, such as `call shop#price`. Undefined if no grant can allow the request. */
  readonly right: string | undefined

  constructor(right: string | undefined, message: string) {
    super('NOT_GRANTED', message)
    this.right = right
  }
}

/** An actor did not acknowledge a cancellation in time, so its parent must force it to stop. Code `ACTOR_TOO_SLOW`. */
export class ActorTooSlow extends GreenroomError {
  readonly actor: ActorRef

  constructor(actor: ActorRef, ms: number) {
    super('ACTOR_TOO_SLOW', `${showActor(actor)} did not acknowledge its cancel within ${ms} ms`)
    this.actor = actor
  }
}

/** A child failed to start. `cause` is the reason, and `module` names a failed import, if any. Code `BOOT_FAILED`. */
export class BootFailed extends GreenroomError {
  readonly actorName: string
  readonly module: string | undefined

  constructor(actorName: string, how: string, options?: ErrorOptions & { module?: string | undefined }) {
    super('BOOT_FAILED', `actor '${actorName}' did not start: ${how}`, options)
    this.actorName = actorName
    this.module = options?.module
  }
}

/**
 * A supervisor reached its restart limit, which fails its nursery. `cause` is the last child's error. Code
 * `TOO_MANY_RESTARTS`.
 */
export class TooManyRestarts extends GreenroomError {
  /** The name of the child that would have been restarted next. */
  readonly child: string

  constructor(child: string, maxRestarts: number, withinMs: number, options?: ErrorOptions) {
    const restarts = maxRestarts === 1 ? 'restart' : 'restarts'
    // A child that ended without an error has no cause.
    const why = options?.cause === undefined ? '' : ` (${describeError(options.cause)})`
    super(
      'TOO_MANY_RESTARTS',
      `'${child}' is not restarted: more than ${maxRestarts} ${restarts} within ${withinMs} ms would be needed${why}`,
      options,
    )
    this.child = child
  }
}

/** A task of `pool.map` failed, which ended the map. `cause` is the task's error. Code `TASK_FAILED`. */
export class TaskFailed extends GreenroomError {
  /** The position of the task's input, from 0. */
  readonly index: number

  constructor(functionId: string, index: number, cause: unknown) {
    super('TASK_FAILED', `${functionId} failed for the input at index ${index}: ${describeError(cause)}`, { cause })
    this.index = index
  }
}

/**
 * A start of `startMany` failed, while others may have succeeded. `cause` is that start's error. Code `STARTS_FAILED`.
 *
 * @example
 * ```ts
 * try {
 *   await mail.startMany(starts)
 * } catch (error) {
 *   if (!(error instanceof StartsFailed)) throw error
 *   console.log('to repeat:', starts.filter((_, index) => error.started[index] === undefined))
 * }
 * ```
 */
export class StartsFailed extends GreenroomError {
  /** The position of the first start that failed, from 0. */
  readonly index: number
  /** The result of each start in the list. It is `undefined` if the start was not sent, or failed. One that timed out may still have committed. */
  readonly started: readonly (boolean | undefined)[]

  constructor(workflow: string, index: number, started: readonly (boolean | undefined)[], cause: unknown) {
    const stored = started.filter((result) => result !== undefined).length
    const message =
      `only ${stored} of ${started.length} starts of '${workflow}' are confirmed (see 'started', and repeat the others), ` +
      `because the one at index ${index} failed: ${describeError(cause)}`
    super('STARTS_FAILED', message, { cause })
    this.index = index
    this.started = started
  }
}

/** A program of `runProcess` could not be started, or has not exited with 0. Code `PROCESS_FAILED`. */
export class ProcessFailed extends GreenroomError {
  /** Null if a signal has ended it, or if it has not started. */
  readonly exitCode: number | null
  /** Such as `SIGKILL`, or null. */
  readonly signal: string | null
  /** The last lines of its standard output, and then those of its standard error. */
  readonly output: string

  constructor(message: string, end: Pick<ProcessFailed, 'exitCode' | 'signal' | 'output'>, options?: ErrorOptions) {
    super('PROCESS_FAILED', message, options)
    this.exitCode = end.exitCode
    this.signal = end.signal
    this.output = end.output
  }
}

/** A peer violated the wire protocol. Only the exchange with that peer is affected. Code `PROTOCOL`. */
export class ProtocolError extends GreenroomError {
  constructor(message: string, options?: ErrorOptions) {
    super('PROTOCOL', message, options)
  }
}

/** A limit was reached. `limit` is its name, and the message includes its value. Code `LIMIT_EXCEEDED`. */
export class LimitExceeded extends GreenroomError {
  readonly limit: string

  constructor(limit: string, message: string) {
    super('LIMIT_EXCEEDED', `${message} (limit ${limit})`)
    this.limit = limit
  }
}

/** A subscriber of a shared stream or topic lost `missed` items at this position. Code `LAGGED`. */
export class Lagged extends GreenroomError {
  readonly missed: number

  /** @param buffer the buffer size in items */
  constructor(missed: number, buffer: number, message?: string) {
    super(
      'LAGGED',
      message ??
        `${missed} items were lost to a consumer that was more than ${buffer} behind: ` +
          "give the fan-out a larger buffer, or subscribe with { onLag: 'wait' }",
    )
    this.missed = missed
  }
}

/** Another actor holds the claimed name, and the caller chose not to wait. Code `NAME_TAKEN`. */
export class NameTaken extends GreenroomError {
  readonly claimName: string
  readonly holder: ActorRef

  constructor(claimName: string, holder: ActorRef) {
    super('NAME_TAKEN', `the name '${claimName}' is held by ${showActor(holder)}`)
    this.claimName = claimName
    this.holder = holder
  }
}

/** This actor has lost a claim, or its leadership as arbiter. Work that depends on it must stop. Code `FENCED_OUT`. */
export class FencedOut extends GreenroomError {
  /** The claimed name; undefined if leadership was lost. */
  readonly claimName: string | undefined

  constructor(claimName: string | undefined, why: string) {
    super('FENCED_OUT', `${claimName === undefined ? "the arbiter's leadership" : `the name '${claimName}'`} ${why}`)
    this.claimName = claimName
  }
}

/** An argument or option is invalid. The message names it and the expected value. Code `INVALID_ARGUMENT`. */
export class InvalidArgument extends GreenroomError {
  constructor(message: string, options?: ErrorOptions) {
    super('INVALID_ARGUMENT', message, options)
  }
}

/** Characters that are shown of a thrown object, and of each error among causes. */
const SHOWN_ERROR_TEXT = 300
const PLAIN = '[object Object]'

/** Describes any thrown value. Never throws, even for a value that cannot be converted to a string. */
export function describeError(error: unknown): string {
  try {
    if (!isError(error)) return withoutHiddenValues(describeValue(error))
    const name = error.name === 'Error' ? (error.constructor?.name ?? 'Error') : error.name
    const message = isSuppressed(error) ? describeSuppressed(error) : error.message
    return message === '' ? name : withoutHiddenValues(`${name}: ${message}`)
  } catch {
    return 'a value that cannot be shown'
  }
}

/** Names the cause first. No message is cut, because `hideErrors` looks for whole ones in the errors that quote them. */
function describeSuppressed(error: Error): string {
  const parts = thrownInOrder(error).map(describeError)
  return `${parts.join('; then ')}${error.message === '' ? '' : ` (${error.message})`}`
}

/** An object without a text of its own is shown by its fields. */
function describeValue(value: unknown): string {
  const text = typeof value === 'object' && value !== null && !('toString' in value) ? PLAIN : String(value)
  if (text !== PLAIN) return text
  return cut(
    withoutHiddenValues(
      JSON.stringify(value, (_, field: unknown) => (typeof field === 'bigint' ? `${field}n` : field)),
    ),
  )
}

/** Hide secrets before this, because one that is cut in two can no longer be found. */
function cut(text: string): string {
  return text.length > SHOWN_ERROR_TEXT ? `${text.slice(0, SHOWN_ERROR_TEXT - 1)}…` : text
}

/** Up to two causes that an error's message lacks, each after `; caused by`. `fetch failed` alone explains nothing. */
export function describeCauses(error: unknown, causesLeft = 2): string {
  try {
    const [first] = thrownInOrder(error)
    if (!isError(first) || first.cause === undefined || causesLeft === 0) return ''
    const cause = cut(describeError(first.cause))
    const isKnown = describeError(error).includes(cause)
    return `${isKnown ? '' : `; caused by ${cause}`}${describeCauses(first.cause, causesLeft - 1)}`
  } catch {
    return ''
  }
}

/** Like {@link describeError}, but omits the `name (id) died:` prefix when the reader already knows the actor. */
export function describeDeath(error: unknown, name: string): string {
  if (!(error instanceof ActorDied) || error.actor.name !== name) return describeError(error)
  const known = deathOpening(error.actor)
  return error.message.startsWith(known) ? error.message.slice(known.length) : describeError(error)
}

/** Begins the message of an {@link ActorDied}. {@link describeDeath} cuts it off, also from a peer's message. */
function deathOpening(actor: ActorRef): string {
  return `${showActor(actor)} died: `
}

function showPath(path: readonly string[]): string {
  return path.length > 1 ? ` (via ${path.slice(1).join(', ')})` : ''
}
