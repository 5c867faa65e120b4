import { type Program, startProgram } from '../../../support/program.ts'

const file = new URL('../../../nursery/fixtures/stopping-program.ts', import.meta.url)

export const TERMINATED = { code: 143, signal: null }

export async function start(scenario: string, graceMs = 0, cleanUpMs = 0, mesh?: string): Promise<Program> {
  return await startProgram(file, { args: [scenario, `${graceMs}`, `${cleanUpMs}`], env: { GREENROOM_MESH: mesh } })
}

export async function pidOf(root: Program, name: string): Promise<number> {
  return Number((await root.waitForLine(`${name} works in`, 20_000)).split(' ').at(-1))
}
