import { type Program, startProgram } from '../../../support/program.ts'

export async function startReplica(
  kind: 'root' | 'child' | 'embedded' | 'embedded-parent' | 'host',
  name: string,
): Promise<Program> {
  const program = await startProgram(new URL('../fixtures/replica.ts', import.meta.url), { args: [kind, name] })
  await program.waitForLine('ready')
  return program
}
