import { fileURLToPath } from 'node:url'
import { expect } from 'vitest'
import { type Program, startProgram } from '../../support/program.ts'
import { QUIET } from '../../support/quiet.ts'
import type { Stage } from './company.ts'

export const root = fileURLToPath(new URL('../../../', import.meta.url))
/** Milliseconds that a program may take: enough for a machine that is busy with something else. */
export const LIMIT = 55_000
/** Any escape sequence of a terminal. */
// oxlint-disable-next-line no-control-regex
export const ESCAPE = /\u001B/

export async function start(
  name: string,
  env: Record<string, string> = {},
  args: readonly string[] = [],
): Promise<Program> {
  return await startProgram(`examples/${name.endsWith('.cjs') ? name : `${name}.ts`}`, {
    cwd: root,
    args,
    env: { FORCE_COLOR: undefined, NO_COLOR: undefined, GREENROOM_MESH: undefined, DEBUG: undefined, ...env },
  })
}

/** Examples that write to stderr on purpose. */
const LOGGING = new Set(['logging', 'observe'])

/** Runs an example to its end, and expects success and no unexpected output on stderr. */
export async function play(
  name: string,
  env: Record<string, string> = {},
  args: readonly string[] = [],
): Promise<Program> {
  const program = await start(name, env, args)
  const exit = await program.waitForExit(LIMIT)
  const complaints = LOGGING.has(name) ? [] : program.stderr
  expect({ ...exit, complaints }).toEqual({ code: 0, signal: null, complaints: QUIET })
  return program
}

/** Runs the examples for several hosts on this machine. */
export const oneMachine: Stage = {
  start: async (example, args) => await start(example, {}, args),
  lose: (program) => program.kill('SIGKILL'),
}
