import type { MeshOptions } from '../../../../index.ts'
import { type Program, type ProgramOptions, startProgram } from '../../../support/program.ts'

/** A running `fixtures/server.ts`. */
export interface Server {
  readonly program: Program
  /** Gives the function's result, or the code of its error. */
  ask(...call: unknown[]): Promise<{ result?: unknown; code?: string }>
}

export async function startServer(options: MeshOptions & { keeps: boolean }, where?: ProgramOptions): Promise<Server> {
  const file = new URL('../fixtures/server.ts', import.meta.url)
  const program = await startProgram(file, { ...where, args: [JSON.stringify(options)] })
  await program.waitForLine('ready', 30_000)
  let count = 0
  return {
    program,
    async ask(...call) {
      const start = `answer ${++count} `
      program.type(JSON.stringify(call))
      return JSON.parse((await program.waitForLine(start, 60_000)).slice(start.length)) as object
    },
  }
}
