// Follows docs/start/tutorial.md on the installed package, with the programs and commands that the page shows.
// Long: it plays every step in turn, twice.
import { describe, expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { readPage } from './support/reader.ts'
import { playOnOneMachine, playTutorial, TUTORIAL, whyNoTutorial } from './support/tutorial.ts'

test("the tutorial's lines of the page are those of page.js", () => {
  expect(readPage('examples/tutorial/chat/public/page.js')).toContain(/^```js\n([^]+?)^```/m.exec(TUTORIAL)![1])
})

describe.skipIf(whyNoTutorial !== undefined)(`the tutorial${whyNoTutorial ? `: ${whyNoTutorial}` : ''}`, () => {
  expectNothingLeft(10_000)

  test(
    'ends with a chat that loses no message to an update, a new host or a killed one',
    { timeout: 2 * INSTALL_MS },
    async () => {
      await playTutorial()
    },
  )

  test('works with three hosts on one machine', { timeout: 2 * INSTALL_MS }, async () => {
    await playOnOneMachine()
  })
})
