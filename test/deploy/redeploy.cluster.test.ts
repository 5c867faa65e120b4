import { test } from 'vitest'
import { expectRedeploysFailNoCall, useStudio } from './studio.ts'

const studio = useStudio()

test('three redeploys under load on two hosts, one broken, fail no call', async () => {
  await expectRedeploysFailNoCall(studio, ['alpha', 'beta'], 3)
})
