import { areaLog } from '../../node/actor/log.ts'
import { showActor } from '../../node/errors/errors.ts'
import { isExternalAddress, withoutPeer } from '../../node/network/connections/multiaddrs.ts'
import type { ActorRecord } from '../records/record.ts'
import type { Discovery } from '../shell/discovery.ts'

/** How a program becomes reachable from other hosts. */
export const REACH_ADVICE =
  "give its run() or joinMesh() relay: 'use', and start the root that invited its machine with 'greenroom up --relay offer'; " +
  "if its machine accepts connections, a port such as listen: [':4002'] is enough"

/** The records of the roots whose trees were warned about. */
const warned = new WeakSet<ActorRecord>()

/** Whether an actor of another program has no address for other hosts, in a mesh that is open to them. */
export function lacksExternalAddress({ state, root }: Discovery, record: ActorRecord): boolean {
  if (record.root === root || record.addrs.some(isExternalAddress)) return false
  return state.registry.roots().some(({ addrs }) => addrs.some(isExternalAddress))
}

/** Warns that a look-up skips a registered actor, once for each program. */
export function warnUnreachable({ directory }: Discovery, record: ActorRecord): void {
  const root = directory.get(record.root)
  if (root === undefined || warned.has(root)) return
  warned.add(root)
  const address = record.addrs.find(isExternalAddress)
  const why =
    address === undefined
      ? 'it has no address that other hosts can dial. If its program runs on another host'
      : `nothing answers at ${withoutPeer(address)}. If a firewall or NAT hides its program`
  const actor = showActor({ name: record.name, id: record.peerId })
  areaLog('discovery').warn(`${actor} is known but cannot be reached: ${why}, ${REACH_ADVICE}`)
}

/** Says why this actor cannot connect to a living one. It names both, and the cure. */
export function explainNoRoute({ self, directory }: Discovery, peerId: string): string {
  const other = showActor({ name: directory.get(peerId)?.name ?? 'an actor', id: peerId })
  return `${showActor(self)} has no route to ${other}. If a firewall or NAT hides its program, ${REACH_ADVICE}`
}
