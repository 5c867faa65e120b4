// Alone: a busy neighbour delays dials and probes, which can double the handshakes after a crash.
import { expect, test } from 'vitest'
import { deadline } from '../support/headroom.ts'
import { type Cost, costOf } from './support/counted/cost.ts'
import { crash, losePower, settleMs, slowPublisher } from './support/counted/events.ts'
import { openRoots } from './support/counted/roots.ts'
import { whyNoNetwork } from './support/network.ts'

/** The most that each event may cause, summed over all roots. */
const BOUNDS = {
  start: { dials: 145, handshakes: 145, gossip: 30 },
  powerLoss: { dials: 130, handshakes: 12, gossip: 12 },
  crash: { dials: 50, handshakes: 12, gossip: 6 },
  fiveCrashes: { dials: 200, handshakes: 40, gossip: 25 },
  // Each subscriber tests with one dial whether the publisher is only busy.
  slowPublisher: { dials: 7, handshakes: 7, gossip: 1 },
}

/** Up to 13 roots use all rings, and all neighbours check a crash. */
const ROOTS = 20
const ROOTS_WITH_PUBLISHER = 8
const options = { timeout: deadline(5 * 60_000) }
const whyNot = whyNoNetwork()

function expectWithinBounds(event: keyof typeof BOUNDS, cost: Cost): void {
  for (const count of ['dials', 'handshakes', 'gossip'] as const)
    expect.soft(cost[count], `${count} for ${event}`).toBeLessThanOrEqual(BOUNDS[event][count])
}

test.skipIf(whyNot)('joins and deaths cause few dials, handshakes and gossip messages', options, async () => {
  await using stack = new AsyncDisposableStack()
  const mesh = await openRoots(stack, ROOTS, 'lan')
  expectWithinBounds('start', await costOf(mesh, () => mesh.add(ROOTS), settleMs('lan')))
  expectWithinBounds('powerLoss', await losePower(mesh))
  expectWithinBounds('crash', await crash(mesh, 1))
  expectWithinBounds('fiveCrashes', await crash(mesh, 5))
  expect(await mesh.wronglyRemoved()).toEqual([])
})

test.skipIf(whyNot)('a slow publisher makes no subscriber gossip', options, async () => {
  await using stack = new AsyncDisposableStack()
  const mesh = await openRoots(stack, ROOTS_WITH_PUBLISHER, 'wan')
  await mesh.add(ROOTS_WITH_PUBLISHER)
  expectWithinBounds('slowPublisher', await slowPublisher(mesh))
})
