import { expect, test } from 'vitest'
import { findActors, invite, type Portal, topic } from '../../../index.ts'
import { MAX_NUMBERED_TOPICS } from '../../../patterns/topic/outbound.ts'
import { cutOff, fakeClock, openTestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { holdNursery } from '../../support/hold-nursery.ts'
import { listen, news, send, sendToMany, tally } from './fixtures/news.ts'

expectNothingLeft()

test('among any number of topics, a loss is counted, or else reported as uncounted to children and guests too', async () => {
  using clock = fakeClock({ mesh: true })
  await using mesh = await openTestMesh({ mesh: 'news' })
  const [reader, writer] = [await mesh.startActor('reader', { gateway: true }), await mesh.startActor('writer')]
  const nursery = await holdNursery(reader)
  const child: Portal = await reader.act(() => nursery.startActor('child', { modules: [news] }))
  const guest = await mesh.startActor('guest', { join: await reader.act(() => invite('news', { can: 'subscribe *' })) })
  await reader.act(() => listen('known', 35))
  await writer.act(() => send('known', 5).then(() => topic('known').flush()))

  using partition = cutOff(writer)
  await advanceUntil(clock, 'each counts as dead', async () => {
    const found = [await reader.act(() => findActors('writer')), await writer.act(() => findActors('reader'))]
    return found.flat().length === 0
  })
  const recent = await reader.act(() => topic('recent').subscribe())
  const forgotten = await guest.act(() => topic('forgotten').subscribe())
  await reader.act(() => child.run(listen, 'forgotten', 1))
  await writer.act(async () => {
    await send('known', 30)
    await send('forgotten', 2)
    await sendToMany('before', MAX_NUMBERED_TOPICS - 20_000)
    await send('recent', 3)
    await sendToMany('after', 20_000)
    await topic('known').flush()
  })
  partition[Symbol.dispose]()

  const counts = reader.act(tally)
  await advanceUntil(clock, 'the reader has counted', counts)
  expect(await counts).toEqual({ received: 5, missed: 30, misplaced: 0 })
  await expect(forgotten.next()).rejects.toMatchObject({
    missed: Infinity,
    message: expect.stringContaining('unknown number'),
  })
  expect(await reader.act(() => child.run(tally))).toMatchObject({ missed: Infinity })
  await expect(recent.next()).rejects.toMatchObject({ missed: 3 })
})
