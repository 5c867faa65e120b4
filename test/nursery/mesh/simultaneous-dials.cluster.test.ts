import { expect, test } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

useRuntimeDir()
expectNothingLeft()

const program = new URL('../fixtures/crossing-program.ts', import.meta.url)
const ROOTS = 6

test('roots that dial each other at once keep one connection per pair, and never disconnect', async () => {
  const names = Array.from({ length: ROOTS }, (_, index) => `root ${index}`)
  const roots = await Promise.all(
    names.map((name) => startProgram(program, { args: ['crossing', name, String(ROOTS - 1)] })),
  )
  const crossed = await Promise.all(roots.map((root) => root.waitForLine('crossed', 20_000)))
  const dials = crossed.map((line) => Number(line.replace('crossed ', '')))
  expect(dials.reduce((sum, count) => sum + count)).toBeGreaterThanOrEqual((ROOTS * (ROOTS - 1)) / 2)
  const one = `${ROOTS - 1} peers, ${ROOTS - 1} connections`
  const hasSettled = (): boolean => {
    if (roots.every(({ stdout }) => stdout.at(-1) === one)) return true
    throw new Error(roots.map(({ stdout, stderr }) => [...stdout.slice(-4), ...stderr].join('\n')).join('\n\n'))
  }
  await eventually('each pair has one connection', hasSettled, 20_000)
  expect(roots.flatMap(({ stdout }) => stdout.filter((line) => line.startsWith('lost')))).toEqual([])
  for (const root of roots) root.kill('SIGTERM')
  for (const root of roots) expect(await root.waitForExit()).toEqual({ code: 143, signal: null })
})
