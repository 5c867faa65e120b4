import { expect, test } from 'vitest'
import { readErrors } from '../../../cli/kit/mesh/read-errors.ts'
import { currentActor, waitForActor } from '../../../index.ts'
import { issueGrant } from '../../../admin.ts'
import { readVitals } from '../../../observe.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { troupe } from '../../cli/fixtures/troupe.ts'

expectNothingLeft()

// Security: Read other callers' errors with only the right to see
test("an actor's latest errors need the right logs, and are in none of its figures", async () => {
  await using mesh = await openTestMesh({ mesh: 'market', profile: 'lan' })
  const shop = await mesh.startActor('shop', { grants: 'required', modules: [troupe] })
  const visitor = await mesh.startActor('visitor')
  const to = await visitor.act(() => currentActor().id)
  const read = async () =>
    await visitor.act(async () => {
      const portal = await waitForActor('shop')
      await portal.call('troupe#fail', 'card 4111').catch(() => {})
      const vitals = await readVitals(portal)
      expect(JSON.stringify(vitals)).not.toContain('card 4111')
      return await readErrors(portal, vitals.stats)
    })
  await visitor.act(() => waitForActor('shop'))
  await shop.act(() => waitForActor('visitor').then(() => issueGrant({ to, can: ['see', 'call troupe#fail'] })))
  expect(await read()).toEqual({ recent: [], missing: "reading its errors needs the right 'logs'" })
  await shop.act(() => issueGrant({ to, can: ['logs'] }))
  expect((await read()).recent).toMatchObject([{ text: 'RangeError: card 4111', count: 2 }])
})
