import { areaLog } from '../../node/actor/log.ts'
import { showActor } from '../../node/errors/errors.ts'
import { ROUTE_ADVICE } from '../../node/network/routes/no-route.ts'
import type { ActorRecord } from '../records/record.ts'
import type { Discovery } from '../shell/discovery.ts'

/** The records of the roots whose trees were warned about. */
const warned = new WeakSet<ActorRecord>()

/** Warns that a look-up skips a registered actor, once for each program. */
export function warnUnreachable(discovery: Discovery, { peerId, name, root: rootId }: ActorRecord): void {
  const root = discovery.directory.get(rootId)
  if (root === undefined || warned.has(root)) return
  warned.add(root)
  const actor = showActor({ name, id: peerId })
  areaLog('discovery').warn(`${actor} is known but cannot be reached: ${explainNoRoute(discovery, peerId)}`)
}

/** Says why this actor cannot connect to a living one. It names both, and the cure. */
export function explainNoRoute(discovery: Discovery, peerId: string): string {
  const { self, directory } = discovery
  const other = showActor({ name: directory.get(peerId)?.name ?? 'an actor', id: peerId })
  return (
    discovery.whyNoRoute(peerId) ?? `${showActor(self)} has no route to ${other}. If it is running, ${ROUTE_ADVICE}`
  )
}
