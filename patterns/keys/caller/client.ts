import { GreenroomError } from '../../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'
import { startRealTimer } from '../../../node/scopes/clock.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { hasLimits } from '../../../rpc/caller/call-options.ts'
import type { CallScope } from '../../../rpc/caller/call-scope.ts'
import { CALL_BY_ID, type Portal } from '../../../rpc/caller/portal.ts'
import { atCallSite } from '../../../rpc/codec/call-site.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { type CycleProbe, Probes, showCycle } from '../../cycles/probes.ts'
import { KEYS_PROBE } from '../kind/builtins.ts'
import { currentKeyScope, KeyClosing, type KeyTask } from '../kind/key-scopes.ts'
import { type Envelope, pathOf, splitPath } from '../kind/kind.ts'
import { shardOf } from '../kind/shard-of.ts'
import { type KeyCall, scopeOf } from './key-call.ts'
import { type RoutedCall, Router } from './router.ts'

/** A nested call that ends within this time starts no search for a cycle. */
const SEARCH_AFTER_MS = 50

/** One actor's calls to sharded keys. */
export class KeyClient {
  readonly probes = new Probes('keys', async (probe) => await this.#deliver(probe))
  readonly #runtime: ActorRuntime
  readonly #routers = new Map<string, Router>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
    runtime.atEnd(
      runtime.discovery.onEvent((event) => {
        if (event.type === 'down')
          for (const { routes } of this.#routers.values()) routes.forgetOwner(event.record.peerId)
      }),
    )
  }

  call(call: KeyCall, args: readonly unknown[]): Promise<unknown> {
    const caller = callingTask()
    if (caller !== undefined || hasLimits(call.options)) return this.#callInScope(call, args, caller)
    return this.#route(call, args, currentScope(), undefined)
  }

  /** Settles when the stream has ended. @param attempt opens it at one owner */
  async stream(
    { kind, key, functionId, options }: KeyCall,
    scope: CallScope,
    attempt: RoutedCall['attempt'],
  ): Promise<void> {
    const from = scope.opener.run(callingTask)?.holds
    const mayRepeat = options.retry !== undefined
    await this.#routerOf(kind).send({ key, functionId, scope, from, isStream: true, mayRepeat, attempt })
  }

  #route(call: KeyCall, args: readonly unknown[], scope: CancelScope, from: string | undefined): Promise<unknown> {
    const { kind, key, functionId, options } = call
    const attempt = (portal: Portal, envelope: Envelope): Promise<unknown> =>
      portal[CALL_BY_ID](functionId, [...envelope, ...args])
    return this.#routerOf(kind).send({
      key,
      functionId,
      scope,
      from,
      isStream: false,
      mayRepeat: options.retry !== undefined,
      attempt,
    })
  }

  async #callInScope(call: KeyCall, args: readonly unknown[], caller: KeyTask | undefined): Promise<unknown> {
    const scope = scopeOf(call)
    const search = caller && this.#searchCycle(caller, pathOf(call.kind, call.key), scope)
    try {
      return await scope.run(() => this.#route(call, args, scope, caller?.holds))
    } catch (error) {
      throw search?.cycle ?? atCallSite(scope.explain(error))
    } finally {
      search?.end()
      scope.close()
    }
  }

  /** Cancels a nested call if the key that it waits for turns out to wait for its caller. */
  #searchCycle(caller: KeyTask, to: string, call: CancelScope): { cycle?: GreenroomError; end(): void } {
    const from = caller.holds!
    caller.waits ??= []
    const { waits } = caller
    let scope: CancelScope | undefined
    const onCycle = (): void => {
      search.cycle = callCycle(`calls wait for each other: ${showCycle([from, to, undefined, from])}`)
      call.cancel('it is part of a cycle')
    }
    const timer = startRealTimer(SEARCH_AFTER_MS, () => {
      scope = CancelScope.beside(this.#runtime.scope)
      // The search fails only when it is cancelled.
      scope.run(async () => await this.probes.findCycle(from, to)).then(onCycle, () => {})
    })
    const search: { cycle?: GreenroomError; end(): void } = {
      end() {
        clearTimeout(timer)
        scope?.cancel('the call has ended')
        waits.splice(waits.indexOf(to), 1)
      },
    }
    waits.push(to)
    return search
  }

  async #deliver(probe: CycleProbe): Promise<void> {
    const { kind, key } = splitPath(probe.to)
    const link = this.#routers.get(kind)?.routes.of(shardOf(key), true)
    // Without a route, the call waits for an owner and not for the key.
    if (link !== undefined) await ask(link.portal, KEYS_PROBE, probe)
  }

  #routerOf(kind: string): Router {
    return this.#routers.get(kind) ?? this.#routers.getOrInsert(kind, new Router(this.#runtime, kind))
  }
}

/** The call or `open` that holds up its key, and in which this call is made. @throws GreenroomError in `close` */
function callingTask(): KeyTask | undefined {
  const scope = currentKeyScope()
  // The other key may be closing too, and opens again only after this one has closed.
  if (scope instanceof KeyClosing) throw callCycle('close cannot wait for a key')
  return scope?.holds === undefined ? undefined : scope
}

function callCycle(what: string): GreenroomError {
  return new GreenroomError('CALL_CYCLE', `${what}. Make the call in nursery.start or detach, and do not await it`)
}
