import { expect, test } from 'vitest'
import { CommandProgress } from '../../deploy/keeper/command-progress.ts'

const OUTCOME = { hasStarted: true, notes: [] }

test("a stuck reader of a release command's output gets the latest lines, and the number of the others", async () => {
  const progress = new CommandProgress()
  for (let index = 0; index < 10_000; index++) progress.write([String(index).padEnd(1_000)])
  const reports = await Array.fromAsync(progress.report(Promise.resolve(OUTCOME)))
  const outputs = reports.filter((report) => report.type === 'output')
  const lines = outputs.flatMap((report) => report.lines)
  expect(outputs[0]!.skipped).toBe(10_000 - lines.length)
  expect([lines[0], lines.at(-1)].map(Number)).toEqual([outputs[0]!.skipped, 9_999])
  expect(reports.at(-1)).toEqual({ type: 'done', ...OUTCOME })
})
