import { type Program, startProgram } from '../../support/program.ts'

const program = new URL('../fixtures/singleton-program.ts', import.meta.url)

/** Starts programs one after the other, the oldest first, and ends them in any case. */
export async function withPrograms(
  names: readonly string[],
  kind: string,
  body: (...programs: Program[]) => Promise<void>,
): Promise<void> {
  const programs: Program[] = []
  try {
    for (const name of names) {
      const root = await startProgram(program, { args: ['singletons', name, kind] })
      programs.push(root)
      await root.waitForLine(/^joined/)
    }
    await body(...programs)
  } finally {
    for (const root of programs) for (const signal of ['SIGCONT', 'SIGTERM'] as const) root.kill(signal)
    for (const root of programs) await root.waitForExit()
  }
}

/** When a program began to run its singleton, in milliseconds since the epoch, and with which token. */
export async function beginning(root: Program): Promise<{ at: number; term: number; order: string }> {
  const [, at = '', term = '', order = ''] = (await root.waitForLine(/^begins/)).split(' ')
  return { at: Number(at), term: Number(term), order }
}
