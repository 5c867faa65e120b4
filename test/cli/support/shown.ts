import { expect } from 'vitest'
import { deadline } from '../../support/headroom.ts'
import { QUIET } from '../../support/quiet.ts'
import { greenroom } from './greenroom.ts'

/** Selects the mesh that the command tests look at. */
export const mesh = ['--mesh', 'shown'] as const

/** By default an actor that stalls for a second counts as silent. A tree takes no timeout over a minute. */
export const patiently = ['--timeout', `${Math.min(deadline(10_000), 60_000)}ms`] as const

export interface Named {
  readonly name: string
  readonly id: string
}

/** Runs a subcommand that must succeed on that mesh, and parses its output. */
export async function json<T>(...args: string[]): Promise<T> {
  const { stdout, stderr, code } = await greenroom(...args, '--json', ...mesh)
  expect(stderr).toEqual(QUIET)
  expect(code).toBe(0)
  return JSON.parse(stdout) as T
}
