import { expect, test } from 'vitest'
import { ActorDied, Cancelled, expose, sleep } from '../../../index.ts'
import { FAILURE, LANE_PROTOCOL } from '../../../rpc/wire/protocol.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { meshInProcess } from '../../support/mesh-in-process.ts'
import { framed } from '../fixtures/frames.ts'

const started: string[] = []

async function wait(name: string, _ballast?: Uint8Array): Promise<void> {
  started.push(name)
  await sleep(600_000)
}

const waits = expose(import.meta, { wait })

test('an actor that ends without replies tells its callers which calls never started', async () => {
  await using mesh = await meshInProcess([waits])
  const [caller, callee] = [mesh.actors[0]!, mesh.actors[1]!]
  const portal = caller.portalTo(callee)
  const running = failureOf(portal.run(wait, 'running'))
  await eventually('the call has started', () => started.length === 1)
  const uploading = failureOf(portal.run(wait, 'uploading', new Uint8Array(600_000)))
  // The arguments have a stream of their own, which takes a round trip longer than this call on the lane.
  await portal.ping()
  const reason = new Cancelled('the test', 'it had an uncaught error')
  callee.rpc.silence(reason)
  callee.scope.cancel(reason)
  const late = failureOf(portal.run(wait, 'late'))
  await callee.rpc.close()

  const errors = await Promise.all([running, uploading, late])
  expect(errors).toEqual(errors.map(() => expect.any(ActorDied)))
  expect(errors).toMatchObject([
    { mayHaveRun: true },
    { mayHaveRun: started.includes('uploading') },
    { mayHaveRun: false },
  ])
  expect(started).not.toContain('late')
})

test.each([
  { peer: 'a child', mayHaveRun: false },
  { peer: 'a root, which may have restarted', mayHaveRun: true },
])('a call on a new lane after the notice of $peer has mayHaveRun $mayHaveRun', async ({ peer, mayHaveRun }) => {
  await using mesh = await meshInProcess([waits])
  const { rpc } = mesh.actors[0]!
  const network = await mesh.rawHost()
  const notices = [framed([FAILURE, 0, 0, []])]
  await network.handle(LANE_PROTOCOL, (stream) => {
    const end = (): void => {
      for (const notice of notices.splice(0)) stream.send(notice)
      void stream.close()
    }
    stream.addEventListener('message', end, { once: true })
  })
  if (peer === 'a child') rpc.explainDeath(network.peerId, new Promise(() => {}))
  const portal = rpc.portal({ name: 'stopping', id: network.peerId, addresses: network.addresses() })

  expect(await failureOf(portal.run(wait, 'first'))).toMatchObject({ mayHaveRun: false })
  expect(await failureOf(portal.run(wait, 'second'))).toMatchObject({ mayHaveRun })
})
