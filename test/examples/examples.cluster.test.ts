import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { countWords } from './support/company.ts'
import { ESCAPE, oneMachine, play } from './support/play.ts'

const runtime = useRuntimeDir()
expectNothingLeft()

test('word-count counts words in three programs', async () => await countWords(oneMachine))

test('the premiere prints plain lines to a pipe and leaves no files or processes', async () => {
  const { stdout } = await play('premiere', { TMPDIR: runtime.path })
  expect(readdirSync(runtime.path)).toEqual([])
  const text = stdout.join('\n')
  expect(text).not.toMatch(ESCAPE)
  for (const line of [
    /^ {3}rex +Nobody else is here, so I am the arbiter\.$/m,
    /^ {3}odeon +I found rex\. The arbiter is rex\.$/m,
    /^ {3}lyric +I found rex and odeon\. The arbiter is rex\.$/m,
    /^ {3}gretchen +\(to donny\) +Hi my name is gretchen$/m,
    /^ {3}donny +\(to gretchen\) +Hi my name is donny$/m,
    /^ {3}aggregator +I delivered 1,000 unique values\.$/m,
    // The narrator votes too, and older roots have only a short head start.
    /^ {3}narrator +I heard the same: (odeon|lyric|narrator), [\d.]+ s after the kill\.$/m,
    /^ {3}frank +28 days, 6 hours, 42 minutes, 12 seconds are over! \(RangeError\)$/m,
    /^That was it, in [\d.]+ s$/m,
  ])
    expect(text).toMatch(line)
  expect(stdout.at(-1)?.trim()).toBe('Of all the processes that were started, none is left.')
})
