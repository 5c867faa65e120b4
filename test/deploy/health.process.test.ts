import { expect, test } from 'vitest'
import { CheckedSite, untilStatus } from './checked-site.ts'
import { hostHere, useStudio } from './studio.ts'

const studio = useStudio()

test('an instance that hangs is restarted', async () => {
  await hostHere(studio)
  const site = await CheckedSite.create(studio)
  await site.deploy('folder', '--drain', '10m')
  const hung = await site.get()
  site.setFault(hung, 'spin')
  await untilStatus({ ready: 1, restarts: 1, problem: expect.stringContaining('its event loop is blocked') })
  expect(await site.get()).not.toBe(hung)
})
