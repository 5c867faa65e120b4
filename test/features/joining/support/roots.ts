import { expect } from 'vitest'
import { type Program, startProgram } from '../../../support/program.ts'

const program = new URL('../../../nursery/fixtures/mesh-program.ts', import.meta.url)

export async function startRoot(name: string, actor = '', mesh = 'test'): Promise<Program & { id: string }> {
  const root = await startProgram(program, { args: [mesh, name, actor] })
  const [, id = ''] = /^joined (\S+)/.exec(await root.waitForLine(/^joined/)) ?? []
  return Object.assign(root, { id })
}

export async function endInOrder(...roots: Program[]): Promise<void> {
  for (const root of roots) root.kill('SIGTERM')
  for (const root of roots) expect(await root.waitForExit()).toEqual({ code: 143, signal: null })
}

/** The peer id that a program has last named as the arbiter. */
export function lastArbiter(root: Program): string {
  const line = root.stdout.findLast((said) => said.includes(' rules')) ?? ''
  return line.split(' ')[0] ?? ''
}
