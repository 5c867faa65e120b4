import { expect, test } from 'vitest'
import { findActors, topic } from '../../../index.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { cutOff, fakeClock, openTestMesh } from '../../../testing/index.ts'
import { advanceUntil } from '../../support/advance-until.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { listen, send, take, tally } from './fixtures/news.ts'

expectNothingLeft()

test('many roots forward gossip to each other, and each gets every message once', async () => {
  await using mesh = await openTestMesh()
  const subscriptions = []
  const senders = new Set<string>()
  for (let i = 0; i < 10; i++) {
    const actor = await mesh.startActor(`root-${i}`)
    subscriptions.push(await actor.act(() => topic('wide').subscribe()))
    const gossip = await actor.act(() => currentRuntime().network.gossip!)
    gossip.addEventListener('gossipsub:message', ({ detail }) => {
      if (detail.msg.topic.endsWith('/wide')) senders.add(String(detail.propagationSource))
    })
  }
  for (let n = 0; n < 10 || senders.size < 2; n++) {
    await mesh.act(() => topic('wide').publish(n))
    for (const messages of subscriptions) expect(await take(messages, 1)).toEqual([n])
  }
})

test('a subscriber counts the messages lost in a partition when it heals', async () => {
  using clock = fakeClock({ mesh: true })
  await using mesh = await openTestMesh()
  const [reader, writer] = [await mesh.startActor('reader'), await mesh.startActor('writer')]
  await reader.act(() => listen('cut', 35))
  await writer.act(() => send('cut', 5))
  await writer.act(() => topic('cut').flush())
  {
    using _partition = cutOff(reader)
    await advanceUntil(clock, 'the reader counts as dead', () => writer.act(() => findActors('reader').length === 0))
    await writer.act(() => send('cut', 30))
  }
  const counts = reader.act(tally)
  await advanceUntil(clock, 'the reader has counted', counts)
  expect(await counts).toEqual({ received: 5, missed: 30, misplaced: 0 })
})
