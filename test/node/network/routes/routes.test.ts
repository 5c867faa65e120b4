import { expect, test } from 'vitest'
import { outcomeOf } from '../../../../discovery/shell/dial-outcome.ts'
import { startNetwork } from '../../../../node/network/network.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'

expectNothingLeft()

async function start() {
  const listen = ['/ip4/127.0.0.1/tcp/0']
  return await startNetwork({ identity: await openIdentity(), secret: new Uint8Array(32), listen })
}

test('a refusal is undecided while relays are sought, and a later dial learns the result of that search', async () => {
  const [here, gone] = await Promise.all([start(), start()])
  await using _ = { [Symbol.asyncDispose]: () => here.stop() }
  const addresses = gone.addresses()
  await gone.stop()
  const plan = Promise.withResolvers<undefined>()
  let searches = 0
  here.routes.start({
    name: 'here',
    isOff: false,
    planner: () => undefined,
    mayBeRemote: () => true,
    whenKnown: async () => {},
    plan: () => {
      searches++
      return plan.promise
    },
  })
  const dial = (signal?: AbortSignal) =>
    here
      .connect(gone.peerId, addresses, signal)
      .catch((error: unknown) => outcomeOf(error, here.routes.isCheckingRefusal(gone.peerId)))
  const timeout = new AbortController()
  const first = dial(timeout.signal)
  await eventually('the search has begun', () => searches === 1 && here.routes.isCheckingRefusal(gone.peerId))
  timeout.abort(new Error('the time is up'))
  expect(await first).toBe('undecided')
  const second = dial()
  plan.resolve(undefined)
  expect(await second).toBe('refused')
})
