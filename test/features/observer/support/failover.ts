import { expect } from 'vitest'
import { observeMesh } from '../../../../index.ts'
import { eventually } from '../../../support/eventually.ts'
import { type Program, startProgram } from '../../../support/program.ts'
import { collect, countOf } from './collect.ts'

export const PLAIN_ROOT = new URL('../../../nursery/fixtures/plain-root.ts', import.meta.url)

/** @param file a copy of {@link PLAIN_ROOT} for another build */
export async function startRoot(name: string, file: URL | string = PLAIN_ROOT): Promise<Program> {
  const root = await startProgram(file, { args: [name] })
  await root.waitForLine('is ready', 20_000)
  return root
}

export async function stopRoots(...roots: readonly Program[]): Promise<void> {
  for (const root of roots) for (const signal of ['SIGCONT', 'SIGTERM'] as const) root.kill(signal)
  for (const root of roots) await root.waitForExit()
}

/** Signals the gate, which is the arbiter, while another root joins. Followers must see all of it, and each event once. */
export async function expectFailover(signal: NodeJS.Signals): Promise<void> {
  await using first = await startRoot('first')
  await using second = await startRoot('second')
  await using third = await startRoot('third')
  await using observer = await observeMesh({ mesh: 'studio' })
  await eventually('all have joined', async () => (await observer.members()).length === 3)
  const gate = { first, second, third }[observer.via.name]!
  const { name } = observer.via
  const wasArbiter = (await observer.snapshot()).arbiter?.name === name
  await using events = collect(observer.events({ recent: 1 }))
  await using lines = collect(observer.logs({ follow: true }))
  await events.until('it follows events', (all) => all.length > 0)
  await lines.until('it follows logs', (all) => all.length >= 3)
  const signalledAt = Date.now()
  gate.kill(signal)
  await using late = await startRoot('late')

  const since = (): typeof events.all => events.all.filter(({ at }) => at >= signalledAt)
  await events.until(
    'the exit and the join',
    () => countOf(since(), 'down', name) * countOf(since(), 'up', 'late') > 0,
    20_000,
  )
  if (wasArbiter)
    await events.until('the election', () => since().some((one) => one.type === 'arbiter' && one.actor), 20_000)
  const texts = (): string[] =>
    lines.all.flatMap((line) => ('text' in line && line.area === 'actor' ? [line.text] : []))
  await lines.until('the first line of the new root', () => texts().includes('late is ready'))

  expect([countOf(since(), 'down', name), countOf(since(), 'up', 'late')]).toEqual([1, 1])
  expect(texts().sort()).toEqual(['first', 'late', 'second', 'third'].map((root) => `${root} is ready`))
  if (signal === 'SIGSTOP')
    expect(lines.all).toContainEqual(
      expect.objectContaining({ type: 'silent', actor: expect.objectContaining({ name }) }),
    )
  await Promise.all([events[Symbol.asyncDispose](), lines[Symbol.asyncDispose]()])
  await stopRoots(first, second, third, late)
  // The entry of a killed root stays until somebody reads the list.
  await observeMesh({ mesh: 'studio' }).catch(() => {})
}
