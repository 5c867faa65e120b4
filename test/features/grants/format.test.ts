import { readFileSync } from 'node:fs'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  type Chain,
  grantText,
  MAX_GRANT_LINKS,
  parseChain,
  passOn,
  readChain,
  readGrantText,
  signLink,
  type Terms,
} from '../../../features/grants/format/chain.ts'
import { readRevocation, signRevocation } from '../../../features/grants/format/revocation.ts'
import { verifyShown } from '../../../features/grants/format/shown-grants.ts'
import { type Signer, unlessBad, writeSigned } from '../../../features/grants/format/signed.ts'
import { decide } from '../../../rpc/access/decide.ts'
import type { Right } from '../../../rpc/access/rights.ts'

async function keyOf(seed: number): Promise<Signer> {
  const privateKey = await generateKeyPairFromSeed('Ed25519', new Uint8Array(32).fill(seed))
  return { privateKey, peerId: peerIdFromPrivateKey(privateKey).toString() }
}

const [issuer, holder, other] = [await keyOf(1), await keyOf(2), await keyOf(3)]
const terms: Terms = { mesh: 'm', to: holder.peerId, at: 'shop', can: ['call a#*'], expires: 100 }
const first = parseChain(signLink(issuer, terms))
const second = parseChain(passOn(first, holder, other.peerId))
const seeded = { seed: 29, numRuns: 200 }

function permitsOf(bytes: unknown, peer = other.peerId, mesh = 'm', name = 'shop'): Chain[] {
  return verifyShown([bytes], peer, mesh, [{ key: issuer.peerId, name }])
}

/** What each right allows, written out so that the property does not rest on the code under test. */
const ALLOWS = new Map<Right, readonly Right[]>([
  ['call *', ['call a#x', 'call a#y', 'call ab#x']],
  ['call a#*', ['call a#x', 'call a#y']],
  ['call a#x', ['call a#x']],
  ['publish a#*', ['publish a#x']],
  ['end', ['end']],
])

// Security: Widen a grant when passing it on
test('no chain allows what one of its links does not', async () => {
  const change = fc.record(
    {
      can: fc.subarray([...ALLOWS.keys()], { minLength: 1, maxLength: 2 }),
      expires: fc.constantFrom(50, 100, 150),
      at: fc.constantFrom(null, 'shop', 'bank'),
    },
    { requiredKeys: [] },
  )
  let allowed = 0
  await fc.assert(
    fc.property(fc.array(change, { minLength: 2, maxLength: 4 }), (changes) => {
      let chain: Chain | undefined
      for (const one of changes)
        chain = parseChain(signLink(chain ? holder : issuer, { ...(chain ?? terms), ...one }, chain))
      const permits = permitsOf(chain!.bytes, holder.peerId)
      for (const need of new Set([...ALLOWS.values()].flat()))
        for (const now of [49, 50, 100, 150]) {
          if (!decide({ role: 'member', permits }, need, now).allowed) continue
          allowed += 1
          for (const { can, expires, at } of chain!.links) {
            expect(can.flatMap((right) => ALLOWS.get(right))).toContain(need)
            expect(expires).toBeGreaterThan(now)
            expect(at).not.toBe('bank')
          }
        }
    }),
    seeded,
  )
  expect(allowed).toBeGreaterThan(20)
})

test('a grant or revocation with a changed byte is refused', async () => {
  const masks = await fc.sample(fc.integer({ min: 1, max: 255 }), seeded)
  const changed = (bytes: Uint8Array, at: number): Uint8Array => bytes.with(at, bytes[at]! ^ masks[at % masks.length]!)
  expect(permitsOf(second.bytes)).toHaveLength(1)
  for (const at of second.bytes.keys()) expect(permitsOf(changed(second.bytes, at))).toEqual([])
  const revocation = signRevocation(issuer, first, 'why')
  for (const at of revocation.keys()) expect(unlessBad(() => readRevocation(changed(revocation, at), 'm'))).toEqual([])
})

// Security: Show a stolen, foreign or expired grant
test('a grant is honoured only for its peer, mesh, root and time, and only from the right signers', async () => {
  const mostly = <T>(right: T, wrong: T): fc.Arbitrary<T> => fc.constantFrom(right, right, right, wrong)
  const cases = fc.tuple(
    mostly(issuer, holder),
    mostly(holder, other),
    mostly(other, holder),
    mostly('m', 'n'),
    mostly('shop', 'bank'),
    mostly(99, 100),
  )
  await fc.assert(
    fc.property(cases, (given) => {
      const [signer, passer, peer, mesh, name, now] = given
      const permits = permitsOf(
        passOn(parseChain(signLink(signer, terms)), passer, other.peerId),
        peer.peerId,
        mesh,
        name,
      )
      const isGenuine = [issuer, holder, other, 'm', 'shop', 99].every((right, i) => given[i] === right)
      expect(decide({ role: 'member', permits }, 'call a#x', now).allowed).toBe(isGenuine)
    }),
    { ...seeded, numRuns: 100 },
  )
})

test('a link cannot be moved to another chain, and a chain has a longest length', () => {
  expect(permitsOf(Buffer.concat([signLink(issuer, terms), second.bytes.subarray(first.bytes.length)]))).toEqual([])
  let chain = first
  while (chain.links.length < MAX_GRANT_LINKS) chain = readChain(passOn(chain, holder, holder.peerId))
  expect(() => readChain(passOn(chain, holder, holder.peerId))).toThrow('more than 8 links')
})

test('only the signers of a grant can revoke it', () => {
  for (const key of [issuer, holder]) expect(readRevocation(signRevocation(key, second, ''), 'm').by).toBe(key.peerId)
  expect(() => readRevocation(signRevocation(holder, first, ''), 'm')).toThrow('only one of its signers')
})

test('the parsers answer any input with BAD_GRANT or a well-formed grant', async () => {
  const { fields } = first.links[0]!.signed
  const signedGarbage = fc
    .tuple(fc.nat(7), fc.jsonValue())
    .map(([at, value]) => writeSigned('greenroom/grant', fields.with(at, value), issuer))
  const cut = fc.nat(second.bytes.length).map((end) => second.bytes.subarray(0, end))
  await fc.assert(
    fc.property(
      fc.oneof(fc.anything(), fc.uint8Array({ size: 'medium' }), signedGarbage, cut),
      fc.string(),
      (input, text) => {
        for (const chain of unlessBad(() => readChain(input, 'm')))
          expect(chain).toMatchObject({ issuer: issuer.peerId, can: terms.can })
        expect(unlessBad(() => readRevocation(input, 'm'))).toEqual([])
        expect(unlessBad(() => readGrantText(`greenroom-grant:${text}`))).toEqual([])
      },
    ),
    { ...seeded, numRuns: 600 },
  )
})

test('a grant is found in a mail that wraps and quotes it', () => {
  expect(readGrantText(`Here:\r\n> "${grantText(second).replaceAll(/.{60}/g, '$&\r\n> ')}" Regards`).id).toBe(second.id)
})

test('stored grants and revocations of format 1 are read, and a later format asks for an upgrade', () => {
  const stored = JSON.parse(readFileSync(new URL('fixtures/format-1.json', import.meta.url), 'utf8')) as Record<
    'id' | 'text' | 'grant' | 'revoked',
    string
  >
  const expected = {
    id: stored.id,
    issuer: issuer.peerId,
    to: other.peerId,
    at: 'shop',
    can: ['call shop#price'],
    expires: 4e12,
  }
  const bytes = Buffer.from(stored.grant, 'base64')
  expect(readGrantText(stored.text, 'market')).toMatchObject(expected)
  expect(readChain(bytes, 'market')).toMatchObject(expected)
  expect(readRevocation(Buffer.from(stored.revoked, 'base64'), 'market')).toMatchObject({
    chain: expected,
    why: 'unpaid',
  })
  bytes.write(',2,', bytes.indexOf(',1,'))
  expect(() => readChain(bytes)).toThrow('newer format')
})
