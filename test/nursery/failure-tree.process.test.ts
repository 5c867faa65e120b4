import { inspect } from 'node:util'
import { describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { startProgram } from '../support/program.ts'

describe('a program that ends with several failures', () => {
  expectNothingLeft()

  test('prints the tree, as console.error does', async () => {
    const program = await startProgram(new URL('./fixtures/failures.ts', import.meta.url))
    expect(await program.waitForExit(20_000)).toMatchObject({ code: 1 })
    const printed = program.stderr.join('\n').replaceAll(/\(\w{8}\)/g, '(id)')
    const expected = [
      'AggregateError: 2 failures in a nursery of root:',
      '├─ middle (id) raised AggregateError: 2 failures in a nursery of middle:',
      '│  ├─ below 2 (id) raised RangeError: two',
      '│  └─ below 1 (id) raised RangeError: one',
      '└─ task watchTheHouse: TypeError: the house is empty',
    ].join('\n')
    expect(printed).toContain(expected)
    // the stacks of all of them follow
    expect(printed).toContain('failBelow')
    expect(printed).toContain('failures.ts')
    expect(inspect(new AggregateError([new RangeError('one')], '1\n└─ RangeError: one'))).toMatch(
      /└─ RangeError: one\n/,
    )
  })
})
