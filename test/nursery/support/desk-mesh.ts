import { afterEach, beforeEach } from 'vitest'
import type { Portal } from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { desk, reset, running, seats } from '../fixtures/desk.ts'

export interface DeskMesh {
  mesh: TestMesh
  /** It serves the fixture, in the group `desks`. */
  clerk: TestActor
  portal: Portal
  /** The log of all actors. */
  lines: string[]
}

/** Gives each test of a file its own mesh. */
export function useDeskMesh(): DeskMesh {
  const state = {} as DeskMesh
  let restoreLogs: () => void
  beforeEach(async () => {
    reset()
    state.lines = []
    restoreLogs = redirectLogs((line) => void state.lines.push(line))
    state.mesh = await openTestMesh()
    state.clerk = await state.mesh.startActor('clerk', { modules: [desk, seats], groups: ['desks'] })
    state.portal = state.clerk.portal
  })
  afterEach(async () => {
    await state.mesh[Symbol.asyncDispose]()
    restoreLogs()
  })
  return state
}

export async function begun(...labels: string[]): Promise<void> {
  await eventually(`${labels.join(' and ')} began`, () => labels.every((label) => running.has(label)))
}

export async function logged({ lines }: DeskMesh, pattern: RegExp, ms?: number): Promise<void> {
  await eventually(`a line matches ${pattern}`, () => lines.some((line) => pattern.test(line)), ms)
}
