import { inspect } from 'node:util'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { readOptions } from '../../node/input/read-options.ts'
import type { Seniority } from '../core/registry/version.ts'
import { currentDiscovery, type Discovery } from '../shell/discovery.ts'
import { events } from './events.ts'
import { readSnapshot } from './read-snapshot.ts'
import { type DiscoverySnapshot, SNAPSHOT_MEMBERS, SNAPSHOT_OPTIONS, type SnapshotOptions } from './snapshot.ts'

/**
 * What this actor knows of its mesh: members, who suspects whom, arbiter, neighbours, counters.
 *
 * A page of 1,000 members of 10,000 takes some milliseconds. A mesh that changes meanwhile gives pages of different
 * moments: each actor that was there all the time is in exactly one of them.
 *
 * @throws InvalidArgument when an option cannot be used
 * @throws GreenroomError `NO_ACTOR` when this process is no actor
 * @example
 * ```ts
 * const { members, arbiter } = discovery.snapshot()
 * for (const { name, status } of members) console.log(name, status)
 * console.log(arbiter?.name ?? 'nobody rules')
 * ```
 */
function snapshot(options: SnapshotOptions = {}): DiscoverySnapshot {
  return lookAt(currentDiscovery(), options)
}

/** What an actor knows of its mesh. @throws InvalidArgument when an option cannot be used */
export function lookAt(current: Discovery, options: SnapshotOptions): DiscoverySnapshot {
  const { limit = SNAPSHOT_MEMBERS, after } = readOptions('discovery.snapshot', options, SNAPSHOT_OPTIONS)
  const { state, mesh, self, refusals, traffic, reigns } = current
  return readSnapshot(state, {
    mesh,
    self,
    now: current.now(),
    at: Date.now(),
    limit,
    after: readCursor(after),
    reigns: reigns.list(),
    counters: { ...refusals, ...traffic },
  })
}

function readCursor(after: string | undefined): Seniority | undefined {
  if (after === undefined) return undefined
  const [, inc, peerId] = (typeof after === 'string' ? /^(\d{1,16})\.(.{1,128})$/.exec(after) : null) ?? []
  if (inc === undefined || peerId === undefined)
    throw new InvalidArgument(`after is the 'next' of a former snapshot, got ${inspect(after).slice(0, 64)}`)
  return { inc: Number(inc), peerId }
}

/** The discovery layer of this actor, to look at. */
export const discovery = { snapshot, events } as const
