import { LimitExceeded } from '../../node/errors/errors.ts'
import { BUILTIN_NAMESPACE, type ExposedFunction, type FunctionKind } from './exposed.ts'
import type { CallKind } from '../wire/protocol.ts'

/** Running built-in calls and streams per peer. More throw. @limit Calls */
export const MAX_BUILTIN_CALLS = 64

const PREFIX = `${BUILTIN_NAMESPACE}#`
const MODULE = { namespace: BUILTIN_NAMESPACE, url: 'greenroom:' } as const

/** The built-in functions, with their kinds. */
export const BUILTINS = {
  ping: 'value',
  tree: 'value',
  vitals: 'value',
  look: 'value',
  bans: 'value',
  observe: 'stream',
  setUp: 'value',
  openJournal: 'value',
  batch: 'value',
  setLogLevel: 'value',
  endChild: 'value',
  kill: 'value',
  drain: 'value',
  drainTree: 'value',
  useService: 'value',
  memberDraining: 'value',
  witness: 'value',
  vouch: 'value',
  disown: 'value',
  debug: 'value',
  debugChild: 'value',
  debugEnrol: 'value',
  debugHold: 'value',
  historyList: 'value',
  historyRead: 'value',
  historyBytes: 'value',
  historyCopy: 'value',
  chaosStatus: 'value',
  chaosFault: 'value',
  chaosLinks: 'value',
  topicInterest: 'value',
  topicDeliver: 'value',
  topicRefused: 'value',
  publish: 'value',
  subscribe: 'stream',
  grantOffer: 'value',
  grantRevocations: 'value',
  grantUpdate: 'value',
  grantList: 'value',
  grantRevokeGuest: 'value',
  checkCall: 'value',
  call: 'value',
  stream: 'stream',
} as const satisfies Record<string, FunctionKind>

export type BuiltinName = keyof typeof BUILTINS

/** The implementation of a built-in. `peer` is authenticated, but `args` are not validated. */
type Builtin = (peer: string, ...args: unknown[]) => unknown

/** Implementations of all built-ins except `ping`, which needs none. */
export type BuiltinTable = Readonly<Record<Exclude<BuiltinName, 'ping'>, Builtin>>

/** Returns the function id, `greenroom#name`. */
export function builtinId(name: BuiltinName): string {
  return PREFIX + name
}

export function isBuiltin(functionId: string): boolean {
  return functionId.startsWith(PREFIX)
}

export function isDebugBuiltin(functionId: string): boolean {
  return functionId.startsWith(`${PREFIX}debug`)
}

/**
 * The inspection and control functions that every actor serves regardless of its allow-list. They are called like any
 * function and under the same limits, but are left out of the served-call statistics.
 */
export class Builtins {
  readonly #table = Promise.withResolvers<BuiltinTable>()
  readonly #running = new Map<string, number>()

  /** Installs the implementations. Earlier calls wait for this. */
  serve(table: BuiltinTable): void {
    this.#table.resolve(table)
  }

  /** Looks up a built-in and binds it to the calling peer. */
  find(functionId: string, peer: string, _calledAs?: CallKind): ExposedFunction | undefined {
    if (!isBuiltin(functionId)) return undefined
    const name = functionId.slice(PREFIX.length)
    if (!isName(name)) return undefined
    const kind = BUILTINS[name]
    const call =
      name === 'ping'
        ? nothing
        : kind === 'stream'
          ? (...args: unknown[]) => this.#stream(name, peer, args)
          : async (...args: unknown[]) => await this.#value(name, peer, args)
    return { id: functionId, kind, namespace: BUILTIN_NAMESPACE, module: MODULE, call }
  }

  async #value(name: Exclude<BuiltinName, 'ping'>, peer: string, args: unknown[]): Promise<unknown> {
    this.#enter(peer)
    try {
      return await (await this.#table.promise)[name](peer, ...args)
    } finally {
      this.#leave(peer)
    }
  }

  async *#stream(name: Exclude<BuiltinName, 'ping'>, peer: string, args: unknown[]): AsyncGenerator<unknown> {
    this.#enter(peer)
    try {
      yield* (await this.#table.promise)[name](peer, ...args) as AsyncIterable<unknown>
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

function isName(name: string): name is BuiltinName {
  return Object.hasOwn(BUILTINS, name)
}

function nothing(): void {}
