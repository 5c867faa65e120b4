import type { Effect } from '../../../discovery/core/state/effect.ts'
import type { SimulatedActor } from '../actor.ts'
import type { Step } from '../laws/law.ts'
import { cut } from '../network.ts'
import { between, pick } from '../rng.ts'
import type { Rng } from '../rng.ts'
import type { Simulation } from '../simulation.ts'
import type { Fault } from './fault.ts'
import { disturb, oneWay, partition } from './network-faults.ts'
import { restartLater } from './process-faults.ts'

/** The share of the delicate steps after which a fault strikes, and the most strikes of one ambush. */
const chance = 0.15
const mostStrikes = 4

/** Faults strike within milliseconds of a vote, a change of the roll or a handover. A fault at a random time seldom does. */
export const ambush: Fault = (simulation, rng) => {
  const ends = new Set<() => void>()
  let strikes = 0
  const strikeAt = (actor: SimulatedActor): void => {
    if (!simulation.watchers.has(watcher)) return
    const lasts = between(rng, 0.5, 10) * simulation.profile.lease
    const end = pick(rng, faultsOf(actor))!(simulation, rng, lasts)
    if (end === undefined) return
    ends.add(end)
    simulation.clock.after(lasts, () => {
      if (ends.delete(end)) end()
    })
  }
  const watcher = {
    onStep({ actor, effects }: Step): void {
      if (strikes === mostStrikes || !effects.some(isDelicate) || rng() > chance) return
      strikes++
      simulation.clock.after(between(rng, 0, 10), () => strikeAt(actor))
    },
  }
  simulation.watchers.add(watcher)
  return () => {
    simulation.watchers.delete(watcher)
    for (const end of ends) end()
    ends.clear()
  }
}

function isDelicate(effect: Effect): boolean {
  if (effect.type === 'send') return effect.message.type === 'handover'
  return effect.type === 'persist' || effect.type === 'takeSeat'
}

function faultsOf(actor: SimulatedActor): Fault[] {
  const isolate: Fault = (simulation) =>
    disturb(simulation, { weather: (...ends) => (ends.includes(actor.place) ? cut : undefined) })
  const freeze: Fault = (simulation, _, lasts) => {
    simulation.pause(actor, lasts)
    return () => simulation.resume(actor)
  }
  const restart = (simulation: Simulation, rng: Rng): undefined => {
    if (!actor.running) return
    simulation.crash(actor, rng() < 0.3)
    restartLater(simulation, actor, between(rng, 5, 1_000))
  }
  return [partition, partition, oneWay, isolate, freeze, restart]
}
