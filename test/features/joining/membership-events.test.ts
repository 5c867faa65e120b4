import { expect, test } from 'vitest'
import { banMember, discovery, rotateSecret, unbanMember, waitForActor } from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { within } from '../../support/within.ts'

expectNothingLeft()

test('another root reports a ban, an unban and a rotation with their author', async () => {
  await using mesh = await openTestMesh({ mesh: 'studio' })
  const [operator, witness] = [await mesh.startActor('operator'), await mesh.startActor('witness')]
  const { id } = await mesh.startActor('suspect')
  const heard = witness.act(async () => {
    const events = []
    for await (const event of discovery.events()) {
      if (['banned', 'unbanned', 'rotated'].includes(event.type)) events.push(event)
      if (event.type === 'rotated') break
    }
    return events
  })
  await operator.act(async () => {
    for (const name of ['witness', 'suspect']) await waitForActor(name)
    await banMember(id)
    await unbanMember(id)
    await rotateSecret()
  })
  const by = { id: operator.id, name: 'operator' }
  expect(await within('the events', heard)).toMatchObject(
    ['banned', 'unbanned', 'rotated'].map((type) => ({ type, by })),
  )
})
