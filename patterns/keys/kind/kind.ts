// What the owners and the callers of a sharded kind share.
import type { Discovery } from '../../../discovery/shell/discovery.ts'
import { GreenroomError, showActor } from '../../../node/errors/errors.ts'
import type { Schemas } from '../../../rpc/functions/check-arguments.ts'
import type { FunctionKind } from '../../../rpc/functions/exposed.ts'
import type { KeyContext, KeyFunction } from './key-types.ts'

/** The keys of a kind move in this many parts. It is part of the protocol. */
export const SHARDS = 128

export interface Kind {
  readonly name: string
  readonly functions: ReadonlyMap<KeyFunction<never>, KindFunction>
  readonly open: (key: string, handed: unknown, context: KeyContext) => unknown
  readonly close: (state: unknown) => unknown
  readonly idleMs: number | undefined
  /** Their number is the version of the code. */
  readonly migrations: readonly ((handed: unknown) => unknown)[]
}

export interface KindFunction {
  /** `kind#name`. */
  readonly id: string
  readonly kind: FunctionKind
  readonly call: KeyFunction<unknown>
  readonly schemas: Schemas | undefined
}

/**
 * The first arguments of a routed call. `serial` numbers the caller's attempts. `after` is that of its previous call to
 * the key, or 0 if that has ended. A nested call is one that another key waits for.
 */
export type Envelope = readonly [serial: number, after: number, isNested: boolean, key: string]

/** The latest declaration of each kind in this process. */
export const kindsByName: Map<string, Kind> = new Map()
/** By the result of `sharded`, so that the roots of a test mesh can run different versions. */
export const kindsByModule: WeakMap<object, Kind> = new WeakMap()

/** The group in which callers find the owners. */
export function groupOf(kind: string): string {
  return `keys:${kind}`
}

/** Names a key among all kinds. */
export function pathOf(kind: string, key: string): string {
  return `${kind}/${key}`
}

export function splitPath(path: string): { readonly kind: string; readonly key: string } {
  const at = path.indexOf('/')
  return { kind: path.slice(0, at), key: path.slice(at + 1) }
}

/** The refusal while the arbiter is of the last release, which cannot read the claims of shards. */
export function refusalOfArbiter({ state }: Discovery, kind: string): GreenroomError | undefined {
  const arbiter = state.arbiter && state.registry.get(state.arbiter.peerId)
  if (!arbiter || arbiter.protocol !== undefined) return undefined
  const shown = showActor({ name: arbiter.name, id: arbiter.peerId })
  const message = `the arbiter ${shown} has a greenroom without sharded keys, so '${kind}' can have no owner: upgrade it`
  return new GreenroomError('RELEASE_TOO_OLD', message)
}
