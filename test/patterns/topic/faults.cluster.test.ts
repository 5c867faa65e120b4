import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { type Tally } from './fixtures/news.ts'
import { complete, startMember } from './support/members.ts'

useRuntimeDir()
expectNothingLeft()

test('a frozen root does not stop the delivery to others, and counts its loss when it wakes', async () => {
  await using writer = await startMember({})
  await using frozen = await startMember({})
  await Promise.all([writer, frozen].map(({ ask }) => ask('listen', 'flood', 3_000)))
  frozen.program.kill('SIGSTOP')
  await writer.ask('send', 'flood', 3_000, 10_000)
  expect(await writer.ask('tally')).toEqual(complete(3_000))
  frozen.program.kill('SIGCONT')
  const { received, missed, misplaced } = (await frozen.ask('tally')) as Tally
  expect([received + missed, misplaced]).toEqual([3_000, 0])
  expect(received).toBeLessThan(1_700)
})
