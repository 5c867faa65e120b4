import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { isSecretRefused, outcomeOf } from '../../../discovery/shell/dial-outcome.ts'
import { type Network, startNetwork } from '../../../node/network/network.ts'
import { openIdentity } from '../../../node/network/security/identity.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'

expectNothingLeft()

const meshSecret = randomBytes(32)

async function host(secret = meshSecret): Promise<Network & AsyncDisposable> {
  const listen = ['/ip4/127.0.0.1/tcp/0']
  const started = await startNetwork({ identity: await openIdentity(), secret, listen, gossips: false })
  return Object.assign(started, { [Symbol.asyncDispose]: async () => await started.stop() })
}

const portsOf = (one: Network): string[] => one.addresses().map((address) => address.replace(/\/p2p\/.*/, ''))

test.each([
  ['a new identity', meshSecret, 'refused', false, 'new identity'],
  ['another secret', randomBytes(32), 'failed', true, 'another secret'],
])('%s at an old port is reported as such', async (_title, secret, outcome, secretRefused, words) => {
  await using caller = await host()
  await using successor = await host(secret)
  const error = await caller.connect((await openIdentity()).peerId, portsOf(successor)).catch((cause: unknown) => cause)
  expect(String(error)).toContain(words)
  expect([outcomeOf(error), isSecretRefused(error)]).toEqual([outcome, secretRefused])
})

test('a dial behind 600 others is queued and succeeds', async () => {
  await using caller = await host()
  await using callee = await host()
  await using ended = await host()
  const ports = portsOf(ended)
  const peers = await Promise.all(Array.from({ length: 600 }, async () => await openIdentity()))
  await ended.stop()
  const others = Promise.allSettled(peers.map(async ({ peerId }) => await caller.connect(peerId, ports)))
  const connection = await caller.connect(callee.peerId, callee.addresses(), AbortSignal.timeout(30_000))

  await others
  expect(connection.status).toBe('open')
})
