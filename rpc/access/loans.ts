// A portal in a call's arguments is lent: the borrower calls the lender, which forwards until that call has ended.
import { types } from 'node:util'
import { type ActorRef, InvalidArgument, NotGranted } from '../../node/errors/errors.ts'
import { type CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { type AnyFunction, BUILTIN_NAMESPACE, type ExposedFunction } from '../functions/exposed.ts'
import { type Context, forwardContext, type ForwardedContext } from '../streams/context.ts'
import { type CallKind, isCount } from '../wire/protocol.ts'
import { decide, refusal } from './decide.ts'
import { readBorrowedId } from './loan-ids.ts'
import type { Need } from './needs.ts'
import type { Right } from './rights.ts'

/** The key of a portal's internal method that lends it. */
export const LEND = Symbol('lend')

/** Asks a lender for the functions behind a portal. */
export const DESCRIBE_LOAN = `${BUILTIN_NAMESPACE}#describe`

/** A portal that allows only calls, as its lender uses it. */
export interface LentPortal extends ActorRef {
  call(functionId: string, args: unknown[]): Promise<unknown>
  stream(functionId: string, args: unknown[]): AsyncIterable<unknown>
  openContext(functionId: string, args: unknown[]): Promise<ForwardedContext>
}

/** A loan as its borrower knows it. */
export interface Borrowing extends ActorRef {
  readonly token: string
  /** Cancelled when the call that carried the portal ends. */
  readonly life: CancelScope
}

type Reference = readonly [index: number, token: string, name: string, id: string]

const loans = new Map<string, { readonly portal: LentPortal; readonly borrower: string; readonly life: CancelScope }>()

export const LOAN_OVER = 'the call that lent the portal has ended'

export function isPortal(value: unknown): value is { [LEND](): LentPortal } {
  return typeof value === 'object' && value !== null && !types.isProxy(value) && LEND in value
}

/** Lends the portals among `args` until `life` is cancelled. Returns the arguments to send. */
export function lendPortals(args: readonly unknown[], borrower: string, life: CancelScope): unknown[] {
  const references: Reference[] = []
  const values = args.map((arg, index) => {
    if (!isPortal(arg)) return arg
    const [portal, token] = [arg[LEND](), crypto.randomUUID()]
    loans.set(token, { portal, borrower, life })
    life.onCancel(() => loans.delete(token))
    references.push([index, token, portal.name, portal.id])
    return null
  })
  return [...values, references]
}

/** Restores the arguments that {@link lendPortals} made. @throws InvalidArgument */
export function borrowPortals(
  sent: readonly unknown[],
  life: CancelScope,
  open: (loan: Borrowing) => unknown,
): unknown[] {
  const [args, references] = [sent.slice(0, -1), sent.at(-1)]
  const isReference = (one: unknown): one is Reference =>
    Array.isArray(one) && isCount(one[0]) && one[0] < args.length && [1, 2, 3].every((i) => typeof one[i] === 'string')
  if (!Array.isArray(references) || references.length > args.length || !references.every(isReference))
    throw new InvalidArgument('the list of lent portals is malformed')
  for (const [index, token, name, id] of references) args[index] = open({ token, name, id, life })
  return args
}

export function portalAllows(can: readonly Right[], need: Need): boolean {
  return decide({ role: 'guest', permits: [{ id: '', can, expires: Infinity }] }, need, 0).allowed
}

/** @throws NotGranted unless a narrowed or lent portal allows the request */
export function requireOfPortal(can: readonly Right[], need: Need): void {
  if (portalAllows(can, need)) return
  throw refusal(need, { allowed: false }, () =>
    need.startsWith('call ')
      ? 'add the function where this portal was narrowed with only()'
      : 'a narrowed or lent portal can only call functions',
  )
}

export function loanOverError(): NotGranted {
  return new NotGranted(undefined, `${LOAN_OVER}: use it before that call returns`)
}

/** Returns the function that forwards a borrower's call, if `id` names one. @throws NotGranted */
export function findLent(id: string, kind: CallKind, peer: string): ExposedFunction | undefined {
  const borrowed = readBorrowedId(id)
  if (borrowed === undefined) return undefined
  const { functionId, token } = borrowed
  const loan = loans.get(token)
  if (loan?.borrower !== peer) throw loanOverError()
  const { portal, life } = loan
  const endWithLoan = (): (() => void) => {
    const task = currentScope()
    return life.onCancel((reason) => task.cancel(reason))
  }
  async function* stream(...args: unknown[]): AsyncGenerator<unknown> {
    const unlink = endWithLoan()
    try {
      yield* portal.stream(functionId, args)
    } finally {
      unlink()
    }
  }
  const value = async (...args: unknown[]): Promise<unknown> => {
    const unlink = endWithLoan()
    try {
      if (kind !== 'context') return await portal.call(functionId, args)
      return await forwardContext(args[0] as Context, await portal.openContext(functionId, args.slice(1)))
    } finally {
      unlink()
    }
  }
  const call: AnyFunction = kind === 'stream' ? stream : value
  const module = { namespace: BUILTIN_NAMESPACE, url: 'greenroom:' }
  return { id, kind: kind === 'stream' ? kind : 'value', namespace: module.namespace, module, call }
}
