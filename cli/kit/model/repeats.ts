import { hostIdIn } from '../../../discovery/records/instance-group.ts'
import type { MeshEvent } from '../../../observe.ts'

/** Milliseconds within which an equivalent event counts as a repetition. */
export const REPEAT_MS = 60_000

/** How often something has happened, and since when. */
export interface Repeat {
  readonly times: number
  readonly since: number
}

/** A key shared by equivalent events, even across restarts. Undefined for events that are never merged. */
export function repeatKey(event: MeshEvent): string | undefined {
  switch (event.type) {
    case 'restarting':
    case 'spawned':
    case 'forced':
    case 'ended':
      return JSON.stringify([event.type, event.actor.id, event.child.name, 'why' in event ? withoutIds(event.why) : ''])
    case 'act':
      return JSON.stringify(['act', event.act, event.by.name, event.target.name, event.what, event.why])
    case 'up':
    case 'down': {
      // The instances of a deployment have the same name on every host.
      const { name, parent, groups } = event.actor
      return JSON.stringify([event.type, name, parent ?? hostIdIn(groups), 'why' in event ? event.why : ''])
    }
    case 'lagged':
    case 'silent':
      return JSON.stringify([event.type, event.actor?.id])
    case 'linkUp':
    case 'linkDown':
    case 'suspected':
    case 'refuted':
    case 'seedLost':
      return JSON.stringify([event.type, event.peer.id])
    default:
      return undefined
  }
}

/** Removes the peer ids from a reason, because they change at each restart. */
function withoutIds(why: string | undefined): string {
  return (why ?? '').replaceAll(/\(\w+\)/g, '')
}
