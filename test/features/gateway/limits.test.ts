import type { Connection } from '@libp2p/interface'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { cancelScope, invite, joinMesh, observeMesh } from '../../../index.ts'
import { startCallingNetwork } from '../../../node/network/network.ts'
import { openIdentity } from '../../../node/network/security/identity.ts'
import { MAX_GUEST_BUILTIN_CALLS } from '../../../features/gateway/upstream.ts'
import { gatewayIdOf, readGuestInvitation } from '../../../rpc/guest/guest-invitation.ts'
import { GUEST_PROTOCOL } from '../../../rpc/guest/guest-protocol.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

vi.mock('../../../features/gateway/limits.ts', () => ({
  MAX_GATEWAY_CONNECTIONS: 2,
  MAX_UNADMITTED_GUESTS: 4,
  GATEWAY_PROBE_MS: 30_000,
}))

useRuntimeDir()
expectNothingLeft()

// Vitest cannot parse `using` in a file with mocks.
let stack: AsyncDisposableStack
beforeEach(() => {
  stack = new AsyncDisposableStack()
})
afterEach(() => stack.disposeAsync())

const GATEWAY = { mesh: 'market', gateway: '127.0.0.1:0' }
const newInvitation = async (): Promise<string> => await invite('market', { can: 'see' })

/** Connects without showing the invitation. */
async function connect(text: string): Promise<AsyncDisposable & { readonly connection: Connection }> {
  const invitation = readGuestInvitation(text)
  const network = await startCallingNetwork({ identity: await openIdentity(), secret: invitation.key })
  const connection = await network.connect(gatewayIdOf(invitation), invitation.addresses)
  return { connection, [Symbol.asyncDispose]: () => network.stop() }
}

test('the limit on connections holds for guests of all invitations that arrive at once', async () => {
  stack.use(await joinMesh(GATEWAY))
  const invitations = await Promise.all(Array.from({ length: 4 }, newInvitation))
  const outcomes = await Promise.allSettled(invitations.map((join) => observeMesh({ join })))
  for (const outcome of outcomes) if (outcome.status === 'fulfilled') await outcome.value.leave()
  const busy = { reason: { code: 'GATEWAY_BUSY' } }
  expect(outcomes.filter(({ status }) => status === 'rejected')).toMatchObject([busy, busy])
  stack.use(await eventually('a free place', () => observeMesh({ join: invitations[0]! }).catch(() => undefined)))
})

test('connections that show no invitation cannot keep a guest out', async () => {
  stack.use(await joinMesh(GATEWAY))
  const join = await newInvitation()
  const { connection: oldest } = stack.use(await connect(join))
  for (let i = 0; i < 3; i++) stack.use(await connect(join))
  const guest = stack.use(await observeMesh({ join }))
  expect(await guest.members()).toHaveLength(1)
  await expect(oldest.newStream(GUEST_PROTOCOL)).rejects.toBeInstanceOf(Error)
})

test("a gateway answers none of the members' other protocols", async () => {
  stack.use(await joinMesh({ ...GATEWAY, allowSpawn: true }))
  const peer = stack.use(await connect(await newInvitation()))
  const own = ['ledger', 'discovery', 'discovery-early', 'spawn', 'topic', 'knows', 'dial-back', 'punch', 'seen']
  const libp2p = ['/meshsub/1.2.0', '/ipfs/id/1.0.0', '/libp2p/circuit/relay/0.2.0/hop']
  await expect(
    peer.connection.newStream([...own.map((name) => `/greenroom/${name}/1`), ...libp2p]),
  ).rejects.toMatchObject({ name: 'UnsupportedProtocolError' })
})

test("guests cannot use up the built-in calls that the gateway's root needs", async () => {
  stack.use(await joinMesh(GATEWAY))
  const guest = stack.use(await observeMesh({ join: await newInvitation() }))
  const own = stack.use(await observeMesh())
  const root = guest.portal((await guest.members())[0]!)
  await cancelScope(async (scope) => {
    const observe = (): Promise<unknown> =>
      root.stream('greenroom#observe', { events: true, below: false, recent: 0, level: 'silent' }).next()
    await Promise.all(Array.from({ length: MAX_GUEST_BUILTIN_CALLS }, observe))
    await expect(root.stats()).rejects.toMatchObject({ limit: 'MAX_GUEST_BUILTIN_CALLS' })
    expect(await own.members()).toHaveLength(1)
    scope.cancel()
  })
  await eventually('there is room again', () => root.stats().catch(() => undefined))
})
