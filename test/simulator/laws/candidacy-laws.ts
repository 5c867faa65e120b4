import { majority } from '../../../discovery/core/state/token.ts'
import type { SimulatedActor } from '../actor.ts'
import { Broken } from './law.ts'
import type { Law, LawFamily } from './law.ts'

/** Who may stand for election, and when. */
export const candidacyLaws: LawFamily = () => [asksBeforeItStands(), takesPartWhenJoined()]

function asksBeforeItStands(): Law {
  const title = 'who stands for election has the word of a majority (PreVote)'
  /** By life and term: who would vote for it. */
  const words = new Map<string, Set<string>>()
  return {
    title,
    onStep({ actor, input, effects }) {
      if (actor.isOlder) return
      if (input.type === 'message' && input.message.type === 'prevoted' && input.message.granted) {
        const key = keyOf(actor, input.message.term)
        words.set(key, (words.get(key) ?? new Set()).add(input.from))
      }
      for (const effect of effects) {
        if (effect.type !== 'send' || effect.message.type !== 'vote') continue
        const key = keyOf(actor, effect.message.term)
        const size = actor.core.election.candidacy?.roll.seats.length ?? 1
        const granted = 1 + (words.get(key)?.size ?? 0)
        if (granted >= majority(size)) continue
        throw new Broken(
          title,
          `${actor.id} stands in term ${effect.message.term} with the word of ${granted} of ${size}`,
        )
      }
    },
  }
}

function takesPartWhenJoined(): Law {
  const title = 'who does not know the mesh yet takes no part in its elections'
  return {
    title,
    onStep({ actor, effects }) {
      if (actor.core.joined) return
      if (actor.core.election.leadership !== undefined)
        throw new Broken(title, `${actor.id} rules before it has joined`)
      for (const effect of effects) {
        if (effect.type !== 'send') continue
        const { message, to } = effect
        const votes = (message.type === 'voted' || message.type === 'prevoted') && message.granted
        if (!votes && message.type !== 'vote' && message.type !== 'prevote') continue
        throw new Broken(title, `${actor.id} sends ${message.type} to ${to} before it has joined`)
      }
    },
  }
}

function keyOf(actor: SimulatedActor, term: number): string {
  return `${actor.index} ${term}`
}
