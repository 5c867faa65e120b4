import { expect, test } from 'vitest'
import { invite, observeMesh } from '../../../index.ts'
import { encodeGuestInvitation, readGuestInvitation } from '../../../rpc/guest/guest-invitation.ts'
import { startLossyPath } from '../../node/fixtures/lossy-path.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { price } from './fixtures/shop.ts'
import { startOffice } from './support.ts'

useRuntimeDir()
expectNothingLeft()

test("a guest's call into a dropped connection fails, and the next one gets through on the connection that proved it", async () => {
  await using _ = await startOffice('127.0.0.1:0')
  const invitation = readGuestInvitation(await invite('market', { can: 'call shop#price' }))
  const [address = ''] = invitation.addresses
  const [, port = ''] = /\/tcp\/(\d+)/.exec(address) ?? []
  await using path = await startLossyPath(Number(port))
  const addresses = [address.replace(`/tcp/${port}`, `/tcp/${path.port}`)]
  await using guest = await observeMesh({ join: encodeGuestInvitation({ ...invitation, addresses }) })
  const shop = guest.portal((await eventually('a shop is listed', async () => (await guest.members())[0]))!)
  expect(await shop.run(price, 1)).toBe(3)
  path.lose()
  expect(await failureOf(shop.run(price, 1), 30_000)).toMatchObject({ code: 'ACTOR_DIED', mayHaveRun: true })
  expect(await shop.run(price, 2)).toBe(6)
  expect(path.accepted()).toBe(2)
})
