import { describe, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import type { NurseryStep, Step, Work } from './fixtures/plan.ts'
import { playInProcess } from './support/play-in-process.ts'
import { expectLawsHold } from './support/verdict.ts'

describe('random blocks in one process leave nothing behind', () => {
  expectNothingLeft()
  test.for(fixedSeeds(6))('seed %i', async (seed) => expectLawsHold(seed, await playInProcess(seed)))

  test("context.run throws the error of its body's clean-up", async () => {
    const remote = { way: 'steady', options: {} } as const
    const failsInCleanUp: Work = { steps: [], isEndless: true, cleanUp: [{ kind: 'throw', id: 4 }] }
    const failsSoon: Work = {
      steps: [{ kind: 'sleep', ms: 200 }],
      isEndless: false,
      cleanUp: [{ kind: 'throw', id: 5 }],
    }
    const call: Step = { ...remote, kind: 'call', id: 3, work: failsInCleanUp }
    const context: Step = { ...remote, kind: 'context', id: 2, use: 'run', body: [call], work: failsSoon }
    const body: Step[] = [{ kind: 'forget', body: [{ kind: 'sleep', ms: 50 }, context] }]
    const tree: NurseryStep = { kind: 'nursery', id: 1, body, tasks: [], cancels: false, afterwards: 'dispose' }
    expectLawsHold(0, await playInProcess(0, { trees: [tree], killAfterMs: undefined }))
  })
})
