import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Flow, Workflow } from '../../../index.ts'
import { world } from './retry-support.ts'
import { declare, serve } from './support.ts'

type Part =
  | { type: 'step' | 'bug' | 'sleep'; isBroken: boolean }
  | { type: 'branches'; branches: boolean[][] }
  | { type: 'nursery'; atOnce: number; children: Part[][]; block: Part[] }

const isBroken = fc.nat(3).map((n) => n === 0)
const few = <T>(item: fc.Arbitrary<T>, minLength = 1) => fc.array(item, { minLength, maxLength: 3 })

function parts(depth: number, minLength = 1): fc.Arbitrary<Part[]> {
  const plain = fc.record({ type: fc.constantFrom('step', 'bug', 'sleep'), isBroken })
  const branches = fc.record({ type: fc.constant('branches'), branches: few(few(isBroken)) })
  if (depth === 0) return few<Part>(fc.oneof(plain, branches), minLength)
  const nursery = fc.record({
    type: fc.constant('nursery'),
    atOnce: fc.integer({ min: 1, max: 3 }),
    children: few(parts(depth - 1)),
    block: parts(depth - 1, 0),
  })
  return few<Part>(fc.oneof(plain, branches, nursery), minLength)
}

test.each([false, true])(
  'whatever fails in a tree, fixes and retries give the result without faults, and each effect once (harmless clean-ups: %s)',
  async (ignoreCleanUp) => {
    const { effect, done, countKeys } = world()
    /** The faults that have shown, and those that are fixed. */
    const [shown, fixed] = [new Set<string>(), new Set<string>()]
    const failIf = (isFaulty: boolean, place: string) => {
      if (!isFaulty || fixed.has(place) || place.startsWith('sound')) return
      shown.add(place)
      throw new Error(place)
    }
    const step = (flow: Flow, isFaulty: boolean, place: string) =>
      flow.step(
        'work',
        ({ id }) => {
          effect(`try ${place}`, id)
          failIf(isFaulty, place)
          return effect(place, id).replace(/^\w+/, '')
        },
        { attempts: 1 },
      )
    const inTurn = async <T>(items: T[], place: string, each: (item: T, place: string) => Promise<unknown>) => {
      const results = []
      for (const [at, item] of items.entries()) results.push(await each(item, `${place}.${at}`))
      return results
    }
    const play = async (flow: Flow, part: Part, place: string): Promise<unknown> => {
      if (part.type === 'branches')
        return await Promise.all(
          part.branches.map((branch, at) => inTurn(branch, `${place}.${at}`, (...args) => step(flow, ...args))),
        )
      if (part.type === 'step') return await step(flow, part.isBroken, place)
      if (part.type !== 'nursery')
        return part.type === 'bug' ? failIf(part.isBroken, place) : await flow.sleep('rest', 1)
      let inBlock
      const results = await flow.nursery(
        'all',
        async (nursery) => {
          for (const [at, child] of part.children.entries()) await nursery.start(`${at}`, tree, child, `${place}/${at}`)
          inBlock = await inTurn(part.block, place, (...args) => play(flow, ...args))
        },
        { atOnce: part.atOnce },
      )
      return [results, inBlock]
    }
    const tree: Workflow = declare('tree', async (flow, plan: Part[], place: string) => {
      try {
        return await inTurn(plan, place, (...args) => play(flow, ...args))
      } catch (error) {
        if (ignoreCleanUp) await flow.shield(() => flow.step('report', () => {}))
        throw error
      }
    })
    const { act } = await serve([tree], { count: 2, replay: true })

    let plays = 0
    const repair = (plan: Part[]) =>
      act(async () => {
        const at = plays++
        const [sound, faulty] = [tree.get(`sound${at}`), tree.get(`faulty${at}`)]
        for (const run of [sound, faulty]) await run.start(plan, run.key)
        for (;;) {
          const end = (await Array.fromAsync(faulty.watch())).at(-1)!
          if (end.status === 'done') break
          if (shown.size === fixed.size) throw end.error
          for (const place of shown) fixed.add(place)
          // A refusal can show the next bug.
          expect(await faulty.retry({ ignoreCleanUp }).then(String, String)).toMatch(/^true$|still throws/)
        }
        expect(await faulty.result()).toEqual(await sound.result())
      })
    await fc.assert(fc.asyncProperty(parts(2), repair), { seed: 90, numRuns: 12, endOnFailure: true })
    const effects = done.filter((name) => !name.startsWith('try'))
    expect(effects).toEqual([...new Set(effects)])
    expect(done.filter((name) => countKeys(name) !== 1)).toEqual([])
    expect(fixed.size).toBeGreaterThan(10)
  },
)
