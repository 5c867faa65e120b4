import { arbiterOf } from '../../../discovery/core/election/follow-leader.ts'
import { hasSeat, isNewer, isSameRoll, MAX_SEATS } from '../../../discovery/core/state/roll.ts'
import type { Roll } from '../../../discovery/core/state/roll.ts'
import { compareLeaderClaims } from '../../../discovery/core/state/token.ts'
import type { LeaderClaim, Token } from '../../../discovery/core/state/token.ts'
import { endpointsOf } from '../../../node/network/connections/multiaddrs.ts'
import type { SimulatedActor } from '../actor.ts'
import { Broken } from './law.ts'
import type { Law, LawFamily, World } from './law.ts'

/** There is one arbiter, whatever happens. */
export const electionLaws: LawFamily = (world) => [
  oneArbiterATerm(),
  tokenNeverFalls(),
  oneVoteATerm(),
  oneRules(world),
  foundersStore(world),
  oneArbiterInPeace(),
  fullRollInPeace(),
]

function showToken(token: Token | null | undefined): string {
  return token === null || token === undefined ? 'nobody' : `${token.term}/${token.inc}/${token.peerId}`
}

function oneArbiterATerm(): Law {
  const title = 'at most one arbiter is elected in a term'
  const reigns = new Map<number, object>()
  return {
    title,
    onStep({ actor }) {
      const { leadership } = actor.core.election
      if (leadership === undefined) return
      const { token, offset } = leadership
      if (token.peerId !== actor.id) throw new Broken(title, `${actor.id} rules with the token of ${token.peerId}`)
      if (reigns.getOrInsert(token.term + offset, leadership) !== leadership)
        throw new Broken(title, `${actor.id} won term ${token.term}, which was given out before`)
    },
  }
}

function tokenNeverFalls(): Law {
  const title = 'the token that an actor accepts never falls'
  const claims = new WeakMap<SimulatedActor, LeaderClaim>()
  return {
    title,
    onStep({ actor }) {
      const { claim } = actor.core.election
      const before = claims.get(actor)
      if (before === claim) return
      if (before !== undefined && (claim === undefined || compareLeaderClaims(claim, before) < 0)) {
        throw new Broken(title, `${actor.id} accepted ${showToken(claim?.token)} after ${showToken(before.token)}`)
      }
      if (claim !== undefined) claims.set(actor, claim)
    },
  }
}

function oneVoteATerm(): Law {
  const title = 'a seat has one vote a term'
  const votes = new Map<string, string>()
  return {
    title,
    onStep({ actor, effects }) {
      for (const effect of effects) {
        if (effect.type !== 'send') continue
        const { message, to } = effect
        if (message.type === 'voted' && message.granted) vote(message.seat ?? actor.index, message.term, to)
      }
      // A candidate's own vote counts once it has won. A lone founding ends with its root, and so does its vote.
      const { leadership, hasCommittee } = actor.core.election
      if (leadership === undefined || actor.isOlder) return
      const isSeated = !hasCommittee && leadership.roll.isLone !== true
      vote(isSeated ? actor.core.seat!.id : actor.index, leadership.token.term, actor.id)
    },
  }

  /** @param voter a seat, or the life of a root that votes without one */
  function vote(voter: string | number, term: number, candidate: string): void {
    const before = votes.getOrInsert(`${voter} ${term}`, candidate)
    if (before !== candidate) throw new Broken(title, `${voter} voted for ${before} and ${candidate} in term ${term}`)
  }
}

function oneRules(world: World): Law {
  const title = 'no two arbiters have a valid lease'
  const ruling = new Set<SimulatedActor>()
  return {
    title,
    onStep({ actor }) {
      if (actor.core.election.leadership === undefined) {
        ruling.delete(actor)
        return
      }
      ruling.add(actor)
      if (!world.isArbiter(actor)) return
      for (const other of ruling)
        if (other !== actor && world.isArbiter(other)) throw new Broken(title, `${actor.id} and ${other.id} both rule`)
    },
    onEnd(actor) {
      ruling.delete(actor)
    },
  }
}

/** A founder that lacks the roll would say yes to the next founding. */
function foundersStore(world: World): Law {
  const title = 'a founding ends only when every founder has stored it'
  const foundings = new WeakMap<object, Roll>()
  return {
    title,
    onStep({ actor }) {
      const { leadership } = actor.core.election
      if (leadership === undefined || actor.isOlder) return
      const founding = foundings.get(leadership)
      if (leadership.roll.isFounding === true) foundings.set(leadership, leadership.roll)
      else if (founding !== undefined) {
        foundings.delete(leadership)
        const behind = world.disks.seats.find(({ id, roll }) => hasSeat(founding, id) && isNewer(founding, roll))
        if (behind !== undefined) throw new Broken(title, `${behind.id} lacks the founding of ${actor.id}`)
      }
    },
  }
}

function oneArbiterInPeace(): Law {
  return {
    title: 'in peace there is exactly one arbiter, and everybody knows it',
    *settled(component) {
      const [first] = component
      if (first === undefined) return
      const ruling = component.filter(({ core }) => core.election.leadership !== undefined).map(({ id }) => id)
      const arbiter = showToken(arbiterOf(first.core))
      for (const { id, core } of component) {
        const seen = arbiterOf(core)
        if (seen === null) yield `${id} knows no arbiter`
        else if (showToken(seen) !== arbiter) yield `${id} has arbiter ${showToken(seen)}, ${first.id} has ${arbiter}`
      }
      if (ruling.length !== 1) yield `${ruling.length} arbiters rule: ${ruling.join(', ')}`
    },
  }
}

function fullRollInPeace(): Law {
  return {
    title: 'in peace the roll has as many seats as it can have, and every machine has stored it',
    *settled(component) {
      const arbiter = component.find(({ core }) => core.election.leadership !== undefined)
      if (arbiter === undefined || component.some(({ isOlder }) => isOlder)) return
      const { roll } = arbiter.core.election
      if (roll === undefined) return yield `${arbiter.id} rules without a roll`
      const roots = component.filter(({ parent }) => parent === undefined)
      const size = arbiter.core.quorum?.size ?? seatsAmong(roots, roll.isNamed)
      if (roll.seats.length !== size || roll.before !== undefined)
        yield `${size} seats are due: ${JSON.stringify(roll)}`
      for (const { id, core } of roots)
        if (core.seat?.isHeld?.() === true && !isSameRoll(roll, core.seat.stored.roll)) yield `${id} lacks the roll`
    },
  }
}

/** One, three or five machines with a port. */
function seatsAmong(roots: readonly SimulatedActor[], isNamed: boolean): number {
  const mayVote = ({ address, place }: SimulatedActor): boolean =>
    isNamed ? place.isNamed : endpointsOf([address]).length > 0
  const { size } = new Set(roots.filter(mayVote).map(({ place }) => place))
  return Math.max(1, Math.min(MAX_SEATS, size - 1 + (size % 2)))
}
