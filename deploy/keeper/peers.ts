// The other hosts, as this root's registry has them.
import { infoOf, targetOf } from '../../discovery/records/actor-info.ts'
import type { ActorRecord } from '../../discovery/records/record.ts'
import { pollUntil } from '../../node/async/poll-until.ts'
import { RemoteActorError } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { CODE_GROUP } from '../../features/code/code-host.ts'
import { grantsOfActor } from '../../features/grants/lazy-grants.ts'
import { askWithin, reasonOf } from '../../nursery/inspect/ask-all.ts'
import type { Host } from '../policy/placement.ts'

/** How long a host waits for another one's plans or state. @limit Internal */
export const PEER_ANSWER_MS = 10_000

export function ownHost({ self, discovery }: ActorRuntime): Host {
  const { tags = [], groups = [], version = null } = discovery.metadata.value
  const modules = discovery.state.registry.get(self.id)?.modules ?? []
  return { name: self.name, id: self.id, root: self.id, tags, groups, version, modules, status: 'up' }
}

/** A suspect host still counts, and one that drains does not. */
export function otherHosts({ self, discovery }: ActorRuntime): Host[] {
  const isOtherRoot = ({ parent, peerId }: ActorRecord): boolean => parent === undefined && peerId !== self.id
  const records = discovery.state.registry.members(CODE_GROUP).filter(isOtherRoot)
  return records.map((record) => ({ ...infoOf(record), version: record.meta.version ?? null, status: 'up' }))
}

/** A host that has just started may call before its record has arrived. @throws DeadlineExceeded */
export async function portalToPeer({ discovery, rpc }: ActorRuntime, id: string): Promise<Portal> {
  let record: ActorRecord | undefined
  const isKnown = (): boolean => {
    record = discovery.state.registry.get(id)
    return record !== undefined
  }
  await askWithin(PEER_ANSWER_MS, async () => await pollUntil(isKnown, 50))
  return rpc.portal(targetOf(record!))
}

/** @throws NotGranted */
export function requireRight(runtime: ActorRuntime, peer: string, right: 'code' | 'deploy'): void {
  const denial = grantsOfActor(runtime).check(peer, right)
  if (denial !== undefined) throw denial
}

export function describePeerError({ name }: Host, error: unknown): string {
  return `${name}: ${reasonOf(error instanceof RemoteActorError ? error.cause : error)}`
}
