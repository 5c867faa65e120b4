import { expect, test } from 'vitest'
import { expose } from '../../../index.ts'
import { WINDOW_BYTES } from '../../../rpc/flow/receive-window.ts'
import { eventually } from '../../support/eventually.ts'
import { type InProcessActor, meshInProcess } from '../../support/mesh-in-process.ts'
import { startLockstepLink } from '../fixtures/lockstep-link.ts'
import { functions, TRANSFERS } from '../fixtures/transfers.ts'

const transfers = expose(import.meta, functions, 'transfers')
const { blocks, digest } = functions

test.each([
  ['streamed result', 60_000],
  ['streamed result', 300_000],
  ['streamed argument', 60_000],
  ['large result', 60_000],
  ['large argument', 60_000],
  ['context', 60_000],
] as const)('over a long link, a %s of %i-byte blocks outgrows its window and arrives whole', async (kind, bytes) => {
  await using mesh = await meshInProcess([transfers])
  const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
  const port = Number(/127\.0\.0\.1\/tcp\/(\d+)/.exec(b.target.addresses.join(' '))![1])
  using link = await startLockstepLink(port, 150)
  const portal = a.portalTo({ target: { ...b.target, addresses: [`/ip4/127.0.0.1/tcp/${link.port}/p2p/${b.id}`] } })
  const count = 3_000_000 / bytes
  expect(await TRANSFERS[kind](portal, count, bytes)).toBe(await digest(blocks(count, bytes)))
  expect(link.peakBytes).toBeGreaterThan(3 * WINDOW_BYTES)
  await eventually('all streams are closed', () => [a, b].every(({ rpc }) => rpc.stats(true).streams.open === 0))
})
