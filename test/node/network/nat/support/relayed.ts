import { randomBytes } from 'node:crypto'
import { expect } from 'vitest'
import type { HostOptions } from '../../../../../node/network/host-options.ts'
import { type Host, startHost } from '../../../../../node/network/host.ts'
import { openIdentity } from '../../../../../node/network/security/identity.ts'
import { relayedBy } from '../../../../../node/network/connections/multiaddrs.ts'

const secret = randomBytes(32)

export async function host(options: Partial<HostOptions> = {}, start = startHost): Promise<Host & AsyncDisposable> {
  const started = await start({ identity: await openIdentity(), secret, gossips: false, ...options })
  return Object.assign(started, { [Symbol.asyncDispose]: async () => await started.stop() })
}

export async function expectRelayed({ peerId }: Host, relay: string): Promise<void> {
  await using caller = await host()
  expect((await caller.connect(peerId, [relayedBy(relay)])).status).toBe('open')
}
