import { expect, test } from 'vitest'
import type { Flow } from '../../../index.ts'
import { deadline } from '../../support/headroom.ts'
import { declare, serve } from './support.ts'

test.each<[string, (flow: Flow) => unknown, RegExp]>([
  ['for a lock that nobody releases', () => new Promise(() => {}), /no operation.*inside the step/],
])('a run that waits %s gets a warning', async (_, fn, cure) => {
  const job = declare('job', fn)
  const { act, log } = await serve([job])
  await act(() => job.get('1').start())
  await expect.poll(() => log, { timeout: deadline(20_000) }).toEqual([expect.stringMatching(cure)])
})
