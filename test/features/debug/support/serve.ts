import { joinMesh, type Portal, waitForActor } from '../../../../index.ts'
import { type Program, startProgram } from '../../../support/program.ts'
import { PROGRAM } from './session.ts'

/** Starts a program without debug options, and joins its mesh as another root. */
export async function serve(method = 'process'): Promise<AsyncDisposable & { program: Program; miner: Portal }> {
  const program = await startProgram(PROGRAM, { args: ['serve', method], env: { GREENROOM_MESH: 'default' } })
  await program.waitForLine('serving', 20_000)
  const mesh = await joinMesh({ mesh: 'default', name: 'customer' })
  return {
    program,
    miner: await waitForActor('miner'),
    [Symbol.asyncDispose]: async () => {
      program.kill('SIGTERM')
      await Promise.all([mesh.leave(), program.waitForExit()])
    },
  }
}
