// Finds the roots of a seat's machine in the registry.
import { endpointsOf } from '../../../node/network/connections/multiaddrs.ts'
import { isInMemory } from '../../../node/network/transports/transport-addresses.ts'
import type { ActorRecord, SeatAdvert } from '../../records/record.ts'
import type { Change } from '../registry/change.ts'
import { compareAge } from '../registry/version.ts'
import type { Seat } from './roll.ts'
import type { CoreState } from './state.ts'

/** The addresses that a roll keeps of each seat. @limit Internal */
export const MAX_SEAT_ADDRESSES = 4

/** Follows a change to a root. */
export function indexRoot(state: CoreState, { type, record }: Change): void {
  const { machines, olderRoots } = state.election
  if (type === 'down' || record.protocol !== undefined) olderRoots.delete(record.peerId)
  else olderRoots.add(record.peerId)
  const id = advertOf(state, record)?.id
  if (id === undefined) return
  const others = (machines.get(id) ?? []).filter(({ peerId }) => peerId !== record.peerId)
  const roots = type === 'down' ? others : [...others, record].sort(compareAge)
  if (roots.length === 0) machines.delete(id)
  else machines.set(id, roots)
}

/** What a root says of its seat. A declared elector of the last release sits by its name, and the youngest wins. */
export function advertOf({ quorum }: CoreState, record: ActorRecord | undefined): SeatAdvert | undefined {
  if (record === undefined || record.protocol !== undefined || quorum === undefined) return record?.seat
  return { id: record.name, turn: record.inc, join: 'none' }
}

/** The visible roots of a seat's machine, oldest first. */
export function rootsOf(state: CoreState, id: string | undefined): readonly ActorRecord[] {
  // A root is in the list of its former seat too, if its machine has lost that file.
  const isHere = ({ peerId }: ActorRecord): boolean => advertOf(state, state.registry.get(peerId))?.id === id
  return state.election.machines.get(id ?? '')?.filter(isHere) ?? []
}

/** The root that has a seat. In the committee of the oldest roots, a seat is a peer id. */
export function holderOf(state: CoreState, id: string): ActorRecord | undefined {
  const turnOf = (record: ActorRecord | undefined): number => advertOf(state, record)?.turn ?? 0
  let holder: ActorRecord | undefined
  for (const record of rootsOf(state, id)) if (turnOf(record) > turnOf(holder)) holder = record
  return holder ?? state.registry.get(id)
}

/** The roots of a machine that are not leaving. */
export function stayersOf(state: CoreState, id: string): readonly ActorRecord[] {
  const leaver = state.election.retiringSince === undefined ? undefined : state.own?.record.peerId
  return rootsOf(state, id).filter(({ status, peerId }) => status === 'up' && peerId !== leaver)
}

/** Whether a machine stays, and others can dial it. Laptops and short jobs have no port. */
export function isReachable(state: CoreState, id: string): boolean {
  return stayersOf(state, id).some(hasPort)
}

/** The seats of all visible machines that pass a test, the oldest first. */
export function machinesWhere(state: CoreState, test: (id: string) => boolean): string[] {
  const { machines } = state.election
  return [...machines.keys()].filter(test).sort((a, b) => compareAge(machines.get(a)![0]!, machines.get(b)![0]!))
}

/** The machines at the addresses of this root's seeds. */
export function namedMachines({ election, registry }: CoreState): string[] {
  const ids = election.seeds?.addresses.flatMap(({ peerId }) => registry.get(peerId ?? '')?.seat?.id ?? [])
  return [...new Set(ids)]
}

/** Describes a visible machine for a roll, by its oldest root with a port. */
export function seatOf(state: CoreState, id: string): Seat {
  const roots = rootsOf(state, id)
  const { name = state.own?.record.name ?? id, addrs = [] } = roots.find(hasPort) ?? roots[0] ?? {}
  return { id, name, at: endpointsOf(addrs).slice(0, MAX_SEAT_ADDRESSES) }
}

export function hasPort({ addrs }: ActorRecord): boolean {
  return endpointsOf(addrs).length > 0 || addrs.some(isInMemory)
}
