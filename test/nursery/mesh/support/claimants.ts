import { failAfter, joinMesh, type Portal, waitForActor } from '../../../../index.ts'
import { deadline } from '../../../support/headroom.ts'
import { type Program, startProgram } from '../../../support/program.ts'

const program = new URL('../../fixtures/claim-program.ts', import.meta.url)

let programs: Program[] = []

/** Starts a root in a process of its own. Returns its portal, and its child's if that is named. */
export async function startRoot(
  name: string,
  child = '',
): Promise<{ program: Program; portal: Portal; child: Portal }> {
  const root = await startProgram(program, { args: ['claims', name, child] })
  programs.push(root)
  await root.waitForLine(/^joined/)
  const portal = await failAfter(deadline(10_000), () => waitForActor(name))
  return { program: root, portal, child: child === '' ? portal : await waitForActor(child) }
}

/** Runs a test as a root of the mesh of the programs, which end with it. */
export async function inMesh(body: () => Promise<void>): Promise<void> {
  try {
    await using _mesh = await joinMesh({ mesh: 'claims', name: 'test' })
    await body()
  } finally {
    for (const root of programs) for (const signal of ['SIGCONT', 'SIGTERM'] as const) root.kill(signal)
    for (const root of programs) await root.waitForExit()
    programs = []
  }
}
