import { randomBytes } from 'node:crypto'
import { byteStream, streamPair } from '@libp2p/utils'
import { expect, test } from 'vitest'
import { offerKeys, SecretRefused, takeOffer } from '../../../../node/network/security/secret-offer.ts'

const key = randomBytes(32)

async function offerOf(secret: Uint8Array): Promise<Buffer> {
  const [near, far] = await streamPair()
  const reading = byteStream(far).read()
  await offerKeys(near, [secret])
  return Buffer.from((await reading)!.subarray())
}

/** How a listener with this secret ends on an offer, and how many bytes it sends back. */
async function replyTo(offer: Uint8Array, secret: Uint8Array): Promise<{ outcome: unknown; bytes: number }> {
  const [near, far] = await streamPair()
  const send = far.send.bind(far)
  let bytes = 0
  far.send = (data) => {
    bytes += data.byteLength
    return send(data)
  }
  const taking = takeOffer(far, [secret]).catch((error: unknown) => error)
  near.send(offer)
  return { outcome: await taking, bytes }
}

// Security: Connect
test('a listener refuses an offer of another secret without sending a byte', async () => {
  expect(await replyTo(await offerOf(randomBytes(32)), key)).toEqual({
    outcome: expect.any(SecretRefused) as unknown,
    bytes: 0,
  })
})

// Security: Record traffic
test('two offers of one secret have no part in common', async () => {
  const [one, two] = [await offerOf(key), await offerOf(key)]
  for (let at = 0; at + 8 <= one.length; at++) expect(two.includes(one.subarray(at, at + 8))).toBe(false)
})

// Security: Replay a member's secret offer
test('a recorded offer is accepted by any listener of its mesh, and by no other', async () => {
  const offer = await offerOf(key)
  expect((await replyTo(offer, key)).outcome).toBe(0)
  expect((await replyTo(offer, randomBytes(32))).outcome).toBeInstanceOf(SecretRefused)
})
