// Applies a kind's `allow` and `view`. Their errors may quote the state, so they go to the log and never to the user.
import { warnRarely } from '../../node/actor/warn-rarely.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { copyValue } from '../../rpc/codec/codec.ts'
import type { Kind } from '../kind/kind.ts'
import type { Refusal, Reply } from '../kind/protocol.ts'
import type { Row } from './cache.ts'
import { shownStateOf } from './transaction.ts'

export interface UserRequest {
  readonly kind: Kind
  readonly key: string
  /** A function's name, or one such as `$watch`. */
  readonly name: string
  readonly user: string
  readonly args?: readonly unknown[]
  /** Set if the gateway wants to choose among the views of a run. */
  readonly choicesTag?: string | undefined
}

/** Refuses every user if the kind has no `allow`. */
export function refuseClosed(kind: Kind): Refusal | undefined {
  if (kind.allow !== undefined) return undefined
  return { code: 'CLOSED', message: `${showKind(kind)} is closed to users: give it the option 'allow'` }
}

/** Asks `allow`. Every refusal reads the same. @param readState may throw, as a migration can */
export function refuseUser(
  { kind, key, name, user, args = [] }: UserRequest,
  readState: () => unknown,
): Refusal | undefined {
  try {
    // An entity's function can check its arguments by itself, but a run's start cannot.
    const answer: unknown = kind.allow?.({
      user,
      key,
      state: readState(),
      functionName: name,
      ...(kind.workflow && { args }),
    })
    if (answer === true) return undefined
    requireSynchronous(answer)
    // `roles[user]` is truthy for a user named 'constructor'.
    if (answer) throw new InvalidArgument(`it must return true or false, but returned a value of type ${typeof answer}`)
  } catch (error) {
    logFailure('allow', kind, key, error)
  }
  return {
    code: 'NOT_ALLOWED',
    message: `'allow' of ${showKind(kind)} refuses ${name} on this key to this user`,
  }
}

/** What a user may see of a state. @param encode checks that the view or its choices can be sent, and returns the form to send */
export function showUser<T>(
  request: UserRequest,
  readState: () => unknown,
  encode: (sent: unknown, view: unknown) => T,
): Reply<T> {
  const { kind, key, user, choicesTag } = request
  const refusal = refuseUser(request, readState)
  if (refusal !== undefined) return refusal
  try {
    const view = kind.view === undefined ? readState() : kind.view(readState(), user)
    requireSynchronous(view)
    const choices =
      typeof choicesTag === 'string' ? kind.runRows?.viewChoices(readState(), user, choicesTag) : undefined
    return [encode(choices ?? view, view)]
  } catch (error) {
    logFailure('view', kind, key, error)
    return { code: 'UNREADABLE', message: `'view' of ${showKind(kind)} has failed: the service's log says why` }
  }
}

/** Like {@link showUser}, for one read of a row. */
export function readAsUser(request: UserRequest, row: Omit<Row, 'rev'>): Reply {
  const readState = (): unknown => shownStateOf(request.kind, row)
  return showUser(request, readState, (view) => copyValue(view, 'view'))
}

function showKind({ name, workflow }: Kind): string {
  return `the ${workflow === undefined ? 'entity' : 'workflow'} '${name}'`
}

function requireSynchronous(returned: unknown): void {
  if (!(returned instanceof Promise)) return
  // The error below is reported instead. An unhandled rejection would end the replica.
  returned.catch(() => {})
  throw new InvalidArgument('it must not return a promise: keep what it needs in the state')
}

function logFailure(option: 'allow' | 'view', kind: Kind, key: string, error: unknown): void {
  const what = `'${option}' of ${kind.name} ${JSON.stringify(key)}`
  warnRarely(kind[option]!, 'pages', `a user got nothing, because ${what} has failed`, error)
}
