import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { NotGranted, type RunOptions } from '../../../../index.ts'
import { failureOf } from '../../../support/failure-of.ts'
import { type Program, startProgram } from '../../../support/program.ts'
import type { commands } from '../fixtures/member.ts'

const mesh = 'market'
const secret = randomBytes(32).toString('hex')

export type Machine = Record<'XDG_RUNTIME_DIR' | 'XDG_STATE_HOME' | 'GREENROOM_SECRET_FILE' | 'GREENROOM_MESH', string>

/** The environment of a machine with its own files. All share one mesh secret. */
export function machineIn(directory: string, name: string): Machine {
  const folder = join(directory, name)
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  writeFileSync(join(folder, 'secret'), secret, { mode: 0o600 })
  return {
    XDG_RUNTIME_DIR: folder,
    XDG_STATE_HOME: join(folder, 'state'),
    GREENROOM_SECRET_FILE: join(folder, 'secret'),
    GREENROOM_MESH: mesh,
  }
}

type Commands = typeof commands
type Ask = <Name extends keyof Commands>(
  name: Name,
  ...args: Parameters<Commands[Name]>
) => Promise<Awaited<ReturnType<Commands[Name]>>>

export interface Member extends AsyncDisposable {
  readonly id: string
  readonly address: string
  readonly program: Program
  readonly ask: Ask
}

export async function startMember(env: Machine, options: RunOptions): Promise<Member> {
  const program = await startProgram(new URL('../fixtures/member.ts', import.meta.url), {
    env,
    args: [JSON.stringify(options)],
  })
  let asked = 0
  const ask: Ask = async (name, ...args): Promise<never> => {
    const number = ++asked
    program.type(JSON.stringify([number, name, ...args]))
    const line = await program.waitForLine(new RegExp(`^{"number":${number}[,}]`), 30_000)
    const { value, error } = JSON.parse(line) as { value: never; error?: string }
    if (error !== undefined) throw new Error(error)
    return value
  }
  const stop = async (): Promise<void> => {
    program.endInput()
    await program.waitForExit()
  }
  return { ...(await ask('self')), program, ask, [Symbol.asyncDispose]: stop }
}

/** The `NotGranted` that a request fails with, directly or as a cause. */
export async function refusalOf(request: Promise<unknown>): Promise<NotGranted> {
  let error = await failureOf(request)
  while (error instanceof Error && error.cause !== undefined) error = error.cause
  expect(error).toBeInstanceOf(NotGranted)
  return error as NotGranted
}
