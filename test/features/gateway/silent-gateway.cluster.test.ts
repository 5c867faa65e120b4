import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { invite, observeMesh } from '../../../index.ts'
import { freeze } from '../../hosts/support/routes.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { price } from './fixtures/shop.ts'
import { startOffice } from './support.ts'

vi.mock('../../../features/gateway/limits.ts', () => ({ MAX_GATEWAY_CONNECTIONS: 1, GATEWAY_PROBE_MS: 500 }))

useRuntimeDir()
expectNothingLeft()

// Vitest cannot parse `using` in a file with mocks.
let stack: AsyncDisposableStack
beforeEach(() => {
  stack = new AsyncDisposableStack()
})
afterEach(() => stack.disposeAsync())

/** On a slow machine, the short probe may also close a sound connection. */
async function retried<T>(attempt: () => Promise<T>): Promise<T> {
  return (await eventually('an answer of the gateway', () => attempt().catch(() => undefined), 30_000))!
}

test.skipIf(process.platform === 'win32')(
  'calls fail while the gateway is silent, and work when it is back',
  async () => {
    const office = stack.use(await startOffice('127.0.0.1:0'))
    const join = await invite('market', { can: 'call shop#price' })
    const guest = stack.use(await retried(() => observeMesh({ join })))
    const shop = guest.portal((await retried(() => guest.members()))[0]!)
    const frozen = stack.use(freeze(office.pid))
    expect(await failureOf(shop.run(price, 1), 30_000)).toMatchObject({ code: 'ACTOR_DIED' })
    frozen[Symbol.dispose]()
    expect(await retried(() => shop.run(price, 2))).toBe(6)
  },
)
