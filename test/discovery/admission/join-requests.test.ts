import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { joinKeyOf } from '../../../discovery/admission/invitation-format.ts'
import { InvitationIssuer } from '../../../discovery/admission/invitations.ts'
import { joinRequestHandler, renew } from '../../../discovery/admission/join-requests.ts'
import { type Ledger, newLedger } from '../../../discovery/admission/ledger.ts'
import { encode } from '../../../rpc/codec/codec.ts'
import { startNetwork } from '../../../node/network/network.ts'
import { openIdentity } from '../../../node/network/security/identity.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'

expectNothingLeft()

const newSecret = (): Uint8Array => new Uint8Array(randomBytes(32))

test('a request for the newest secret distinguishes refusal, no newer secret, a closed endpoint and no answer', async () => {
  const [former, newest] = [newSecret(), newSecret()]
  const refused = async (): Promise<Uint8Array> => encode(['refused', 'it was not known here']).slice()
  const door = { keys: () => [joinKeyOf(former)], answer: refused }
  const listen = ['/ip4/127.0.0.1/tcp/0']
  const root = await startNetwork({ identity: await openIdentity(), secret: former, listen, joinEndpoint: door })
  const identity = await openIdentity()
  const addrs = root.addresses()
  const ask = async (ledger: Ledger): Promise<unknown> =>
    await renew({ peer: root.peerId, addrs, identity, ledger, signal: AbortSignal.timeout(20_000) })
  const ahead = newLedger('studio', former)
  const by = { id: identity.peerId, name: 'one' }
  ahead.rotate(1_000, [], by, identity, Date.now())

  await expect(ask(newLedger('studio', former))).rejects.toMatchObject({ code: 'RENEWAL_REFUSED' })
  await expect(ask(ahead)).rejects.toMatchObject({ code: 'NO_LATER_SECRET' })
  await expect(ask(newLedger('studio', newest))).rejects.toMatchObject({ code: 'DOORS_SHUT' })
  await root.stop()
  await expect(ask(ahead)).rejects.toMatchObject({ code: 'NOBODY_THERE' })
})

test('a member that has the newest secret is not told to get a new invitation', async () => {
  const secret = newSecret()
  const joinEndpoint = joinRequestHandler(newLedger('studio', secret), new InvitationIssuer('studio', () => secret))
  const listen = ['/ip4/127.0.0.1/tcp/0']
  const root = await startNetwork({ identity: await openIdentity(), secret, listen, joinEndpoint })
  const asker = { identity: await openIdentity(), ledger: newLedger('studio', secret) }
  const asked = renew({ ...asker, peer: root.peerId, addrs: root.addresses(), signal: AbortSignal.timeout(20_000) })
  await expect(asked).rejects.toMatchObject({ code: 'NO_LATER_SECRET' })
  await root.stop()
})
