// Random programs without races, which run both as a workflow and as plain JavaScript.
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'rolldown'
import { expect } from 'vitest'
import type { Rng } from '../../simulator/rng.ts'
import { type Host, type Part, play, WORKERS } from './fixtures/programs.ts'
import { IN_TURN, randomPart, WITHOUT_RACES } from './random-programs.ts'
import { declare, range, serve } from './support.ts'

/** Returns `play` from a minified bundle in a folder. */
export async function bundledPlay(folder: string): Promise<typeof play> {
  const file = join(folder, 'app.mjs')
  await build({
    input: fileURLToPath(new URL('fixtures/programs.ts', import.meta.url)),
    output: { file, minify: true },
  })
  const bundle = (await import(pathToFileURL(file).href)) as { play: typeof play }
  expect(bundle.play.name).not.toBe(play.name)
  return bundle.play
}

async function effect(seen: string[], place: string, fails = false, turns = 1): Promise<string> {
  for (const _ of range(turns)) await nextTurn()
  seen.push(place)
  if (fails) throw new RangeError(place)
  return place
}

function hasConstructedJoin(part: Part): boolean {
  return part.type === 'limit' || part.type === 'count' || ('parts' in part && part.parts.some(hasConstructedJoin))
}

/** The places of the hand-made joins inside another join's branch. When one has failed, nothing shows that its branches go on. */
function innerJoinsByHand(part: Part, place = '', isInBranch = false): string[] {
  if (!('parts' in part)) return []
  if (part.type === 'count' && isInBranch) return [place]
  const isJoin = !IN_TURN.includes(part.type)
  return part.parts.flatMap((one, at) => innerJoinsByHand(one, `${place}.${at}`, isInBranch || isJoin))
}

/** Each step takes one turn of the event loop, which stands for a wave. */
async function playPlainly(part: Part) {
  const seen: string[] = []
  const host = { step: (place, fails) => effect(seen, place, fails), shield: async (body) => await body() } as Host
  const result = await play(host, part, '').catch(() => 'failed')
  for (let before = -1; before < seen.length; await nextTurn()) before = seen.length
  return { result, seen }
}

/** Returns the number of programs that a failure has stopped. @param playInRun plays the programs in the workflow */
export async function compareWithPlainCode(random: Rng, count: number, playInRun = play): Promise<number> {
  let [seen, swapped, answered]: [string[], string[], Set<string>] = [[], [], new Set()]
  /** An undo is late if it ends with or after the outer clean-up. This is the length of `seen` at the first one. */
  let seenAtLateUndo = Infinity
  const recordAnswer = (place: string): void => {
    const isLateUndo = place.endsWith(' undo') && !answered.has(place) && seen.includes('failed')
    if (isLateUndo) seenAtLateUndo = Math.min(seenAtLateUndo, seen.length)
    answered.add(place)
  }
  const job = declare('plain', async (flow, part: Part, catches: boolean) => {
    const step: Host['step'] = async (place, ...rest) => {
      const answer = flow.step('step', () => effect(seen, place, ...rest), { attempts: 1 })
      const value = await answer.finally(() => recordAnswer(place))
      if (value !== place) swapped.push(place)
      return value
    }
    const played = playInRun({ step, shield: (body) => flow.shield(body) }, part, '')
    if (!catches) return await played
    const result = await played.catch(() => flow.shield(() => step('failed')))
    await flow.sleep('replay', 1)
    return result
  })
  const { act } = await serve([job], { replay: true })
  let stopped = 0
  for (const at of range(count)) {
    const [part, catches, run] = [randomPart(random, WITHOUT_RACES, 3), at % 2 === 0, job.get(`${at}`)]
    const plain = await playPlainly(part)
    ;[seen, swapped, answered, seenAtLateUndo] = [[], [], new Set(), Infinity]
    const end = await act(async () => {
      await run.start(part, catches)
      for await (const state of run.watch()) if (state.status === 'stuck') break
      return await run.read()
    })
    const further = seen.filter((place) => !plain.seen.includes(place) && place !== 'failed')
    const byPool = Map.groupBy(further, (place) => place.replace(/ item \d+$/, ''))
    // A worker's shield waits for one wave before it passes the failure on.
    const waves = part.type === 'pool' && part.cleansUp ? 2 : 1
    // The stack does not show what is around a constructed promise, so a shield inside one may run beside the outer shield.
    // Its branch then goes on from there.
    const isLate = (place: string) => place.endsWith(' undo') || seen.indexOf(place) >= seenAtLateUndo
    const isHidden = (place: string) => innerJoinsByHand(part).some((inner) => place.startsWith(`${inner}.`))
    const isOrdered = (place: string) => !isHidden(place) && !(hasConstructedJoin(part) && isLate(place))
    const facts = {
      result: end.error instanceof RangeError ? 'failed' : (end.problem ?? end.result),
      swapped,
      // A step that is cancelled before it begins has no effect.
      order: [...answered].filter((place) => seen.includes(place)),
      repeated: seen.length - new Set(seen).size,
      beyondOneWave: [...byPool.values()].filter(({ length }) => length > waves * WORKERS),
      afterCleanUp: seen.includes('failed') ? seen.slice(seen.indexOf('failed') + 1).filter(isOrdered) : [],
    }
    expect(facts, `the program ${JSON.stringify({ catches, part })}`).toEqual({
      result: plain.result,
      swapped: [],
      order: seen.filter((place) => answered.has(place)),
      repeated: 0,
      beyondOneWave: [],
      afterCleanUp: [],
    })
    if (plain.result === 'failed') stopped += 1
  }
  return stopped
}
