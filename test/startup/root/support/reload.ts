import { expect } from 'vitest'
import type { MeshOptions } from '../../../../index.ts'
import { eventually } from '../../../support/eventually.ts'
import { type Program, type ProgramOptions, startProgram } from '../../../support/program.ts'

export const SHOP = new URL('../fixtures/reload/main.ts', import.meta.url)
export const READER = new URL('../fixtures/reload/reader.ts', import.meta.url)

export async function startWith(file: URL | string, options: MeshOptions, more: ProgramOptions = {}): Promise<Program> {
  const OPTIONS = JSON.stringify({ mesh: 'test', ...options })
  return await startProgram(file, { ...more, env: { ...more.env, OPTIONS } })
}

export function linesOf(program: Program, start: string): string[] {
  return program.stdout.filter((line) => line.startsWith(start))
}

export async function untilLines(program: Program, start: string, count: number): Promise<void> {
  await eventually(`${count} lines '${start}'`, () => linesOf(program, start).length >= count, 30_000).catch(
    (cause: unknown) => {
      throw new Error([...program.stdout, ...program.stderr].join('\n'), { cause })
    },
  )
}

export async function beginDrain(shop: Program): Promise<void> {
  shop.kill('SIGTERM')
  await shop.waitForLine('draining')
}

/** Ends the readers' streams from both versions, and with them the old one's drain. */
export async function expectWholeDrain(old: Program, readers: readonly Program[]): Promise<void> {
  for (const reader of readers) await untilLines(reader, 'reads', 4)
  for (const reader of readers) expect(linesOf(reader, 'down')).toEqual([])
  for (const reader of readers) reader.endInput()
  expect(await old.waitForExit()).toEqual({ code: 143, signal: null })
  for (const reader of readers) {
    await untilLines(reader, 'finished', 4)
    expect(await reader.waitForLine('down shop')).toBe('down shop left')
  }
}

export async function stopAll(...programs: Program[]): Promise<void> {
  for (const program of programs) program.kill('SIGINT')
  for (const program of programs) await program.waitForExit()
}
