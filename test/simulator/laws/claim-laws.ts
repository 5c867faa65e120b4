import { claimsUntil, holds } from '../../../discovery/core/leases/claims.ts'
import { compareFences } from '../../../discovery/core/state/token.ts'
import type { Fence } from '../../../discovery/core/state/token.ts'
import type { SimulatedActor } from '../actor.ts'
import { Broken } from './law.ts'
import type { Law, LawFamily } from './law.ts'

/** A claimed name has one holder, whatever happens. */
export const claimLaws: LawFamily = () => [
  oneHolder(),
  fencesRise(),
  nothingAfterItsLease(),
  nobodyWaitsInPeace(),
  freeInPeace(),
]

export function oneHolder(): Law {
  const title = 'no two actors hold one name at the same time'
  /** The last holder of each name. */
  const holders = new Map<string, SimulatedActor>()
  return {
    title,
    onStep({ actor, now, local }) {
      for (const { id, name } of actor.core.claims.own.values()) {
        if (!holds(actor.core, id, local)) continue
        const other = holders.get(name) ?? actor
        holders.set(name, actor)
        if (other === actor || !other.running || heldWith(other, name, other.localTime(now)) === undefined) continue
        throw new Broken(title, `${actor.id} and ${other.id} both hold '${name}', ${until(actor)} and ${until(other)}`)
      }
    },
  }

  function until(actor: SimulatedActor): string {
    return `until ${actor.virtualTime(claimsUntil(actor.core)).toFixed(1)}`
  }
}

function heldWith({ core }: SimulatedActor, name: string, local: number): Fence | undefined {
  for (const claim of core.claims.own.values()) {
    if (claim.name === name && holds(core, claim.id, local)) return claim.fence
  }
  return undefined
}

/** Resources that keep the highest fence they have seen: no valid holder is taken for a stale one. */
function fencesRise(): Law {
  const title = 'a later holder has a higher fence, so that no valid one is refused'
  const seen = new Map<string, { fence: Fence; writer: string }>()
  return {
    title,
    onStep({ actor, local }) {
      for (const { id, name, fence } of actor.core.claims.own.values()) {
        if (fence === undefined || !holds(actor.core, id, local)) continue
        const before = seen.get(name)
        const order = before === undefined ? 1 : compareFences(fence, before.fence)
        if (order > 0) seen.set(name, { fence, writer: actor.id })
        else if (order < 0) {
          throw new Broken(title, `${actor.id} holds '${name}' with a lower fence than ${before?.writer ?? ''} had`)
        }
      }
    },
  }
}

function nothingAfterItsLease(): Law {
  const title = 'no actor keeps a name beyond its lease'
  return {
    title,
    onStep({ actor, local }) {
      for (const { id, name, fence } of actor.core.claims.own.values()) {
        if (fence !== undefined && !holds(actor.core, id, local)) throw new Broken(title, `${actor.id} keeps '${name}'`)
      }
    },
  }
}

function nobodyWaitsInPeace(): Law {
  return {
    title: 'in peace every claim that waits is granted, and given up in its time',
    *settled(component) {
      for (const { id, core } of component) {
        for (const { name, fence } of core.claims.own.values()) {
          yield `${id} still ${fence === undefined ? 'waits for' : 'holds'} '${name}'`
        }
      }
    },
  }
}

function freeInPeace(): Law {
  return {
    title: 'in peace the books of the arbiter hold nothing of actors that are gone',
    *settled(component) {
      for (const { id, core } of component) {
        const { table: office } = core.claims
        if (office === undefined || core.election.leadership === undefined) continue
        for (const party of office.parties.values()) {
          if (party.claims.size > 0) yield `${id} keeps ${party.claims.size} claims of ${party.actor}`
        }
        if (office.size > 0 || office.names.size > 0) yield `${id} keeps ${office.size} claims`
      }
    },
  }
}
