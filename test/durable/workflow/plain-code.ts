// Random programs without races, which run both as a workflow and as plain JavaScript.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'vitest'
import type { Flow } from '../../../index.ts'
import { type Rng, wholeBetween } from '../../simulator/rng.ts'
import { declare, range, serve } from './support.ts'

const WORKERS = 3
const ITEMS = 30

type Part =
  | { type: 'step'; fails: boolean; turns: number }
  | { type: 'throw' }
  | { type: 'sequence' | 'all' | 'allSettled' | 'catch' | 'finally'; parts: Part[] }
  /** Workers take items until one has failed. */
  | { type: 'pool'; failsAt: number; cleansUp: boolean }

interface Host {
  step(place: string, fails?: boolean, turns?: number): Promise<string>
  shield: Flow['shield']
}

function randomPart(random: Rng, depth: number, isOnly = true): Part {
  const choice = random()
  // Beside the branches of a failed `Promise.all`, a worker's shield waits for all others.
  if (choice < 0.2) return { type: 'pool', failsAt: wholeBetween(random, 0, 8), cleansUp: isOnly && random() < 0.7 }
  if (choice < 0.24) return { type: 'throw' }
  if (depth === 0 || choice < 0.35) return { type: 'step', fails: random() < 0.2, turns: wholeBetween(random, 0, 9) }
  const type = (['sequence', 'all', 'all', 'allSettled', 'catch', 'finally'] as const)[wholeBetween(random, 0, 5)]!
  return { type, parts: range(wholeBetween(random, 2, 3)).map(() => randomPart(random, depth - 1, false)) }
}

async function play(host: Host, part: Part, place: string): Promise<unknown> {
  if (part.type === 'step') return await host.step(place, part.fails, part.turns)
  if (part.type === 'throw') throw new RangeError(place)
  if (part.type === 'pool') return await playPool(host, part, place)
  const each = (one: Part, at: number) => play(host, one, `${place}.${at}`)
  if (part.type === 'all') return await Promise.all(part.parts.map(each))
  if (part.type === 'allSettled')
    return (await Promise.allSettled(part.parts.map(each))).map((one) => 'value' in one && one.value)
  const sequence = inTurn(part.parts, each)
  if (part.type === 'catch') return await sequence.catch(() => host.step(`${place} fallback`))
  try {
    return await sequence
  } finally {
    if (part.type === 'finally') await host.shield(() => host.step(`${place} undo`))
  }
}

async function inTurn(parts: Part[], each: (part: Part, at: number) => Promise<unknown>): Promise<unknown[]> {
  const results = []
  for (const [at, part] of parts.entries()) results.push(await each(part, at))
  return results
}

async function playPool(host: Host, { failsAt, cleansUp }: Part & { type: 'pool' }, place: string): Promise<void> {
  const items = range(ITEMS)
  const work = async () => {
    for (let item = items.shift(); item !== undefined; item = items.shift())
      try {
        await host.step(`${place} item ${item}`, item === failsAt)
      } catch (error) {
        if (cleansUp) await host.shield(() => host.step(`${place} undo ${item}`))
        items.length = 0
        throw error
      }
  }
  await Promise.all(range(WORKERS).map(work))
}

async function effect(seen: string[], place: string, fails = false, turns = 1): Promise<string> {
  for (const _ of range(turns)) await nextTurn()
  seen.push(place)
  if (fails) throw new RangeError(place)
  return place
}

/** Each step takes one turn of the event loop, which stands for a wave. */
async function playPlainly(part: Part) {
  const seen: string[] = []
  const host = { step: (place, fails) => effect(seen, place, fails), shield: async (body) => await body() } as Host
  const result = await play(host, part, '').catch(() => 'failed')
  for (let before = -1; before < seen.length; await nextTurn()) before = seen.length
  return { result, seen }
}

/** Returns the number of programs that a failure has stopped. */
export async function compareWithPlainCode(random: Rng, count: number): Promise<number> {
  let [seen, swapped]: [string[], string[]] = [[], []]
  const job = declare('plain', async (flow, part: Part, catches: boolean) => {
    const step: Host['step'] = async (place, ...rest) => {
      const value = await flow.step('step', () => effect(seen, place, ...rest), { attempts: 1 })
      if (value !== place) swapped.push(place)
      return value
    }
    const played = play({ step, shield: (body) => flow.shield(body) }, part, '')
    if (!catches) return await played
    const result = await played.catch(() => flow.shield(() => step('failed')))
    await flow.sleep('replay', 1)
    return result
  })
  const { act } = await serve([job], { replay: true })
  let stopped = 0
  for (const at of range(count)) {
    const [part, catches, run] = [randomPart(random, 3), at % 2 === 0, job.get(`${at}`)]
    const plain = await playPlainly(part)
    ;[seen, swapped] = [[], []]
    const end = await act(async () => {
      await run.start(part, catches)
      for await (const state of run.watch()) if (state.status === 'stuck') break
      return await run.read()
    })
    const further = seen.filter((place) => !plain.seen.includes(place) && place !== 'failed')
    const byPool = Map.groupBy(further, (place) => place.replace(/ item \d+$/, ''))
    // A worker's shield waits for one wave before it passes the failure on.
    const waves = part.type === 'pool' && part.cleansUp ? 2 : 1
    const facts = {
      result: end.error instanceof RangeError ? 'failed' : (end.problem ?? end.result),
      swapped,
      repeated: seen.length - new Set(seen).size,
      beyondOneWave: [...byPool.values()].filter(({ length }) => length > waves * WORKERS),
      afterCleanUp: seen.includes('failed') ? seen.slice(seen.indexOf('failed') + 1) : [],
    }
    expect(facts, `the program ${JSON.stringify({ catches, part })}`).toEqual({
      result: plain.result,
      swapped: [],
      repeated: 0,
      beyondOneWave: [],
      afterCleanUp: [],
    })
    if (plain.result === 'failed') stopped += 1
  }
  return stopped
}
