import { expect } from 'vitest'
import { groupMembers, type Nursery, openNursery, sleep } from '../../../../index.ts'
import { type TestActor, type TestMesh } from '../../../../testing/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { type Program, startProgram } from '../../../support/program.ts'
import { crew, startHands } from '../../fixtures/crew.ts'

const program = new URL('../../fixtures/crew-program.ts', import.meta.url)

/** Starts a root of the mesh `test`, and its hands, in processes of their own. */
export async function startCrew(name: string, hands: number): Promise<Program & { id: string }> {
  const started = await startProgram(program, { args: ['test', name, String(hands)] })
  const [, id = ''] = /^ready (\S+)/.exec(await started.waitForLine(/^ready/)) ?? []
  return Object.assign(started, { id })
}

/** Starts the same crew in a test mesh. */
export async function startTestCrew(mesh: TestMesh, name: string, hands: number): Promise<TestActor> {
  const root = await mesh.startActor(name, { modules: [crew], tags: ['captain'], version: '7.1' })
  const started = Promise.withResolvers<void>()
  const keepHands = async (nursery: Nursery): Promise<void> => {
    await startHands(nursery, hands)
    started.resolve()
    await sleep(600_000)
  }
  root.act(() => openNursery(keepHands, { strategy: 'one-for-one' })).catch(started.reject)
  await started.promise
  return root
}

export async function end(...programs: Program[]): Promise<void> {
  for (const one of programs) one.kill('SIGTERM')
  for (const one of programs) expect(await one.waitForExit()).toEqual({ code: 143, signal: null })
}

export async function known(hands: number): Promise<void> {
  await eventually(`${hands} hands are known`, () => groupMembers('hands').length === hands)
}

export const idsOf = (portals: readonly { readonly id: string }[]): string[] => portals.map(({ id }) => id)
