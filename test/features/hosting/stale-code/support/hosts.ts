import { groupMembers } from '../../../../../index.ts'
import { eventually } from '../../../../support/eventually.ts'
import { type Program, startProgram } from '../../../../support/program.ts'

const program = new URL('../../../../nursery/fixtures/host-program.ts', import.meta.url)

/** The options of an owner in the mesh of these hosts. It also runs code that differs. */
export const OWNER = { mesh: 'placement', name: 'laptop', profile: 'wan', staleCode: 'warn' } as const

/** Starts a hosting root in a folder, and waits until the current actor knows it. Disposal stops it gracefully. */
export async function startHost(name: string, cwd: string): Promise<Program> {
  const host = await startProgram(program, { cwd, args: [JSON.stringify({ name, allowSpawn: true, profile: 'wan' })] })
  await host.waitForLine(/^up/)
  await eventually(`${name} is known`, () => groupMembers('greenroom:hosts').some((member) => member.name === name))
  return {
    ...host,
    async [Symbol.asyncDispose]() {
      host.kill('SIGTERM')
      await host.waitForExit()
    },
  }
}
