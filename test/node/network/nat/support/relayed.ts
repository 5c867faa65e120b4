import { randomBytes } from 'node:crypto'
import { expect } from 'vitest'
import type { NetworkOptions } from '../../../../../node/network/network-options.ts'
import { type Network, startNetwork } from '../../../../../node/network/network.ts'
import { openIdentity } from '../../../../../node/network/security/identity.ts'
import { relayedBy } from '../../../../../node/network/connections/multiaddrs.ts'

const secret = randomBytes(32)

export async function host(
  options: Partial<NetworkOptions> = {},
  start = startNetwork,
): Promise<Network & AsyncDisposable> {
  const started = await start({ identity: await openIdentity(), secret, gossips: false, ...options })
  return Object.assign(started, { [Symbol.asyncDispose]: async () => await started.stop() })
}

export async function expectRelayed({ peerId }: Network, relay: string): Promise<void> {
  await using caller = await host()
  expect((await caller.connect(peerId, [relayedBy(relay)])).status).toBe('open')
}
