import { LimitExceeded } from '../../node/errors/errors.ts'
import { readBorrowedId } from '../access/loan-ids.ts'
import type { Need } from '../access/needs.ts'
import { CHECK_CALL, DRAIN, INVOKE, INVOKE_STREAM, PING } from '../builtins.ts'
import type { CallKind } from '../wire/protocol.ts'
import { type Builtin, isBuiltin, type ServedBuiltin } from './define-builtin.ts'
import { BUILTIN_NAMESPACE, BUILTIN_URL, type ExposedFunction } from './exposed.ts'

/** Built-in calls and streams that an actor runs for one peer at a time. More throw. @limit Calls */
export const MAX_BUILTIN_CALLS = 64

const MODULE = { namespace: BUILTIN_NAMESPACE, url: BUILTIN_URL } as const

/**
 * The built-in functions of one actor. They are called like any function and under the same limits, but are left out of
 * the served-call statistics. A client serves only `ping`, and knows only those behind a portal's methods.
 */
export class Builtins {
  readonly #declared = new Map<string, Builtin>(
    [PING, DRAIN, CHECK_CALL, INVOKE, INVOKE_STREAM].map((builtin) => [builtin.id, builtin]),
  )
  readonly #handlers = new Map<string, (peer: string, args: readonly unknown[]) => Promise<unknown>>()
  readonly #running = new Map<string, number>()

  /** Their rights hold at once, but calls wait for `context`. */
  static serving<Context>(served: readonly ServedBuiltin<Context>[], context: Promise<Context>): Builtins {
    const builtins = new Builtins()
    for (const builtin of served) {
      if (builtins.#handlers.has(builtin.id)) throw new Error(`the built-in ${builtin.name} is served twice`)
      builtins.#declared.set(builtin.id, builtin)
      builtins.#handlers.set(builtin.id, async (peer, args) => builtin.run(await context, peer, args))
    }
    return builtins
  }

  declarationOf(functionId: string): Builtin | undefined {
    return this.#declared.get(functionId)
  }

  /** Everything that a CALL of any function needs. It does not depend on whether an exposed function exists. */
  needsOf(functionId: string, args: readonly unknown[]): Need[] {
    // The lent portal makes its own decision.
    if (readBorrowedId(functionId) !== undefined) return ['membership']
    if (!isBuiltin(functionId)) return [`call ${functionId}`]
    const needs = this.#declared.get(functionId)?.needs ?? 'own tree'
    return typeof needs === 'function' ? needs(args, (...call) => this.needsOf(...call)) : [needs]
  }

  /** Whether {@link needsOf} reads the arguments. Any other call can be refused before they are decoded. */
  needsArguments(functionId: string): boolean {
    return typeof this.#declared.get(functionId)?.needs === 'function'
  }

  /** Whether a call runs an exposed function, by itself or inside a built-in. A guest's id may end in `@` and an actor. */
  runsUserCode(functionId: string): boolean {
    return !isBuiltin(functionId) || this.#declared.get(functionId.split('@', 1)[0]!)?.runsUserCode === true
  }

  /** Looks up a built-in and binds it to the calling peer. */
  find(id: string, peer: string, _calledAs?: CallKind): ExposedFunction | undefined {
    if (id !== PING.id && !this.#handlers.has(id)) return undefined
    const { kind } = this.#declared.get(id)!
    const call =
      id === PING.id
        ? nothing
        : kind === 'stream'
          ? (...args: unknown[]) => this.#stream(id, peer, args)
          : async (...args: unknown[]) => await this.#value(id, peer, args)
    return { id, kind, namespace: BUILTIN_NAMESPACE, module: MODULE, call }
  }

  /** Runs a served built-in for this actor itself, without a check of rights or a limit. */
  async run(id: string, peer: string, args: readonly unknown[]): Promise<unknown> {
    return await this.#handlers.get(id)!(peer, args)
  }

  /** Like {@link run}, for a stream. */
  async *runStream(id: string, peer: string, args: readonly unknown[]): AsyncGenerator<unknown> {
    yield* (await this.run(id, peer, args)) as AsyncIterable<unknown>
  }

  async #value(id: string, peer: string, args: unknown[]): Promise<unknown> {
    if (this.#declared.get(id)!.isUnlimited === true) return await this.run(id, peer, args)
    this.#enter(peer)
    try {
      return await this.run(id, peer, args)
    } finally {
      this.#leave(peer)
    }
  }

  async *#stream(id: string, peer: string, args: unknown[]): AsyncGenerator<unknown> {
    this.#enter(peer)
    try {
      yield* (await this.run(id, peer, args)) as AsyncIterable<unknown>
    } finally {
      this.#leave(peer)
    }
  }

  #enter(peer: string): void {
    const running = this.#running.get(peer) ?? 0
    if (running >= MAX_BUILTIN_CALLS)
      throw new LimitExceeded(
        'MAX_BUILTIN_CALLS',
        `${running} built-in calls of one peer are running: await some first`,
      )
    this.#running.set(peer, running + 1)
  }

  #leave(peer: string): void {
    const left = (this.#running.get(peer) ?? 1) - 1
    if (left > 0) this.#running.set(peer, left)
    else this.#running.delete(peer)
  }
}

function nothing(): void {}
