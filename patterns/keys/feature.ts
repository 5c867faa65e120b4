// Every actor loads this file, so it imports only the types of the implementation.
import { coreLimits } from '../../discovery/core/registry/limits.ts'
import { memberDiscovery } from '../../discovery/shell/discovery.ts'
import { pollUntil } from '../../node/async/poll-until.ts'
import { LimitExceeded, NotExposed } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Feature } from '../../nursery/runtime/feature.ts'
import { LazyState, RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import { serve } from '../../rpc/functions/define-builtin.ts'
import type { KeyClient } from './caller/client.ts'
import { KEYS_FORMER_OWNERS, KEYS_PROBE, KEYS_REPORT, KEYS_ROUTES } from './kind/builtins.ts'
import { FormerOwners, formerOwners } from './kind/former-owners.ts'
import { type Kind, kindsByModule, kindsByName, SHARDS, splitPath } from './kind/kind.ts'
import type { ServedKind } from './owner/served-kind.ts'

/** Sharded kinds that one actor owns. @limit Live state */
const MAX_SHARDED_KINDS = coreLimits.setClaimsPerActor / SHARDS

export const keyClients: LazyState<KeyClient> = new LazyState(
  async () => (await import('./caller/client.ts')).KeyClient,
)

const servedKinds = new RuntimeState<ReadonlyMap<string, ServedKind>>()

/** Owns keys of the sharded kinds that are among an actor's modules. */
export const shardedKeys: Feature = {
  builtins: [
    serve(KEYS_ROUTES, (runtime: ActorRuntime, _peer, functionId, seen) =>
      servedKind(runtime, functionId.split('#')[0]!).owner.routes.read(seen as number),
    ),
    serve(KEYS_REPORT, async function* (runtime: ActorRuntime, peer, kind, report, wanted) {
      yield* servedKinds.of(runtime)?.get(kind)?.owner.onReport(peer, report, wanted) ?? []
    }),
    serve(KEYS_PROBE, (runtime: ActorRuntime, _peer, probe) =>
      keyClients.of(runtime)?.probes.receive(probe, (path) => waitsOf(runtime, path)),
    ),
    serve(KEYS_FORMER_OWNERS, (runtime: ActorRuntime) => formerOwners.of(runtime)!.hashes),
  ],
  start() {
    let known: FormerOwners
    return {
      onDiscovery(discovery) {
        known = new FormerOwners(discovery)
      },
      attach: (runtime) => formerOwners.set(runtime, known),
      afterSync: serveKinds,
      afterJoin: meetOwners,
    }
  },
  afterSetup: joinKinds,
}

/** @throws NotExposed */
export function servedKind(runtime: ActorRuntime, name: string): ServedKind {
  const served = servedKinds.of(runtime)?.get(name)
  if (served === undefined) throw new NotExposed(name, `${runtime.self.name} owns no keys of '${name}'`)
  return served
}

function waitsOf(runtime: ActorRuntime, path: string): readonly string[] {
  const { kind, key } = splitPath(path)
  return servedKinds.of(runtime)?.get(kind)?.waitsOf(key) ?? []
}

async function serveKinds(runtime: ActorRuntime): Promise<void> {
  const kinds = kindsOf(runtime)
  if (kinds.length === 0) return
  if (kinds.length > MAX_SHARDED_KINDS)
    throw new LimitExceeded(
      'MAX_SHARDED_KINDS',
      `modules has ${kinds.length} sharded kinds: give an actor at most ${MAX_SHARDED_KINDS}`,
    )
  const { ServedKind } = await import('./owner/served-kind.ts')
  await runtime.scope.run(async () => await formerOwners.of(runtime)!.askRoot())
  runtime.scope.run(() => {
    // This refuses a guest.
    memberDiscovery()
    servedKinds.set(runtime, new Map(kinds.map((kind) => [kind.name, new ServedKind(runtime, kind)])))
  })
  if (runtime.options.hasSetup !== true) joinKinds(runtime)
}

/** A rollout stops an old owner once this one has started, so that must know its heir by then. */
async function meetOwners(runtime: ActorRuntime): Promise<void> {
  for (const { owner } of servedKinds.of(runtime)?.values() ?? []) await pollUntil(() => owner.hasMetPeers)
}

function kindsOf({ discovery, self, options }: ActorRuntime): Kind[] {
  const given = new Map(
    options.modules.flatMap((module) => kindsByModule.get(module) ?? []).map((kind) => [kind.name, kind]),
  )
  const names = new Set(discovery.state.registry.get(self.id)?.modules)
  return [...names].flatMap((name) => given.get(name) ?? kindsByName.get(name) ?? [])
}

function joinKinds(runtime: ActorRuntime): void {
  for (const { owner } of servedKinds.of(runtime)?.values() ?? []) owner.join()
}
