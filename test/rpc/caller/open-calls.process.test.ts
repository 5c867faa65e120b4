// Open calls never block other calls in silence.
import { beforeEach, expect, test } from 'vitest'
import { broadcast, LimitExceeded, openNursery, type Portal, waitForActor } from '../../../index.ts'
import { MAX_RELAYS_PER_PEER } from '../../../rpc/callee/broadcast-relay.ts'
import { MAX_OPEN_CALLS } from '../../../rpc/caller/calls-in-flight.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { announce, board, descend, poll, state } from '../fixtures/board.ts'

expectNothingLeft()
beforeEach(() => void Object.assign(state, { news: Promise.withResolvers(), polls: 0 }))

function many<T>(length: number, call: () => Promise<T>): Promise<T>[] {
  return Array.from({ length }, call)
}

/** The actor calls itself, so that the outer and the inner calls share a lane. */
async function withBoard(body: (portal: Portal) => Promise<void>): Promise<void> {
  await using mesh = await openTestMesh()
  const actor = await mesh.startActor('board', { modules: [board] })
  await actor.act(async () => await body(await waitForActor('board')))
}

test('5,000 long polls end, even if a call of the same function wakes them', async () => {
  await withBoard(async (portal) => {
    const polls = many(5_000, () => portal.run(poll))
    await portal.run(poll, 'open')
    expect(new Set(await Promise.all(polls))).toEqual(new Set(['open']))
  })
})

test('5,000 calls that each call the same actor again end', async () => {
  await withBoard(async (portal) => {
    expect(new Set(await Promise.all(many(5_000, () => portal.run(descend, 1))))).toEqual(new Set([1]))
  })
})

test('another function passes more polls than may be open, and those then end', async () => {
  await withBoard(async (portal) => {
    const polls = many(MAX_OPEN_CALLS + 2_000, () => portal.run(poll))
    await portal.run(announce, 'open')
    expect(new Set(await Promise.all(polls))).toEqual(new Set(['open']))
  })
})

test(
  'calls behind open ones are refused when none ends, and the open ones go on',
  { timeout: deadline(60_000) },
  async () => {
    await withBoard(async (portal) => {
      const open = many(MAX_OPEN_CALLS, () => portal.run(poll))
      const behind = await Promise.allSettled(many(100, () => portal.run(poll, 'never sent')))
      for (const outcome of behind) expect(outcome).toMatchObject({ reason: { limit: 'MAX_OPEN_CALLS' } })
      expect(behind[0]).toMatchObject({ reason: expect.any(LimitExceeded) as unknown })
      await portal.run(announce, 'open')
      expect(new Set(await Promise.all(open))).toEqual(new Set(['open']))
    })
  },
)

test('open broadcasts do not block the broadcast that wakes them', async () => {
  await using mesh = await openTestMesh()
  const far = await mesh.startActor('board', { modules: [board] })
  await far.act(() =>
    openNursery(async (nursery) => {
      const child = await nursery.startActor('board', { modules: [board] })
      await mesh.act(async () => {
        await waitForActor('board', { where: ({ id }) => id === child.id })
        const polls = many(MAX_RELAYS_PER_PEER, () => broadcast('board', poll))
        await eventually('all polls are open', () => state.polls === 2 * MAX_RELAYS_PER_PEER)
        expect(await broadcast('board', announce, 'open')).toMatchObject([
          { status: 'fulfilled' },
          { status: 'fulfilled' },
        ])
        await Promise.all(polls)
      })
      await child.cancelActor()
    }),
  )
})
