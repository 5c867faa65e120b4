import { expect, test } from 'vitest'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { deadline } from '../../../support/headroom.ts'
import { startSlowLink } from '../../../support/slow-link.ts'
import { portOf, startPair } from './support/host-pair.ts'

expectNothingLeft()

const WITHIN_MS = 40_000

test(
  "a handshake may outlast libp2p's 6 s if the dial's timeout is longer",
  { timeout: deadline(WITHIN_MS) },
  async () => {
    await using pair = await startPair()
    const { lower, higher } = pair
    // The handshake takes one round trip.
    using link = await startSlowLink({ roundTripMs: 7_000 }, () => ({ host: '127.0.0.1', port: portOf(higher) }))
    const addresses = [`/ip4/127.0.0.1/tcp/${link.port}`]
    const start = performance.now()
    const connection = await lower.connect(higher.peerId, addresses, AbortSignal.timeout(WITHIN_MS))
    expect(connection.status).toBe('open')
    expect(performance.now() - start).toBeGreaterThan(6_000)
  },
)
