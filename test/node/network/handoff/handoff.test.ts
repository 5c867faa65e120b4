import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { outcomeOf } from '../../../../discovery/shell/dial-outcome.ts'
import { relayAddress, relayedBy } from '../../../../node/network/connections/multiaddrs.ts'
import { handoffFilter } from '../../../../node/network/handoff/handoff-listener.ts'
import { encodeHandoffRequest } from '../../../../node/network/handoff/handoff-request.ts'
import { startNetwork } from '../../../../node/network/network.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { MAX_SECRETS, MeshSecrets } from '../../../../node/network/security/mesh-secrets.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { twoHosts } from '../../../support/two-hosts.ts'

expectNothingLeft()

const secrets = new MeshSecrets(randomBytes(32))
const { peerId } = await openIdentity()
const request = encodeHandoffRequest(peerId, secrets)

/** Sends pieces to a root without children. Returns its answer, and the peers that it looked for. */
async function send(...pieces: Buffer[]): Promise<{ answer: string; wanted: string[] }> {
  const wanted: string[] = []
  const inboundFilter = handoffFilter(secrets, async (peer) => {
    wanted.push(peer)
    return false
  })
  const root = await startNetwork({ identity: await openIdentity(), secret: secrets, gossips: false, inboundFilter })
  const port = Number(relayAddress(root.addresses())!.split('/')[4])
  const socket = connect({ host: '127.0.0.1', port, noDelay: true })
  // The root resets the connection.
  const closed = new Promise((resolve) => socket.on('error', () => {}).on('close', resolve))
  try {
    await once(socket, 'connect')
    for (const piece of pieces) {
      socket.write(piece)
      await nextTurn()
    }
    let answer = ''
    socket.on('data', (chunk) => {
      answer += String(chunk)
    })
    await closed
    return { answer, wanted }
  } finally {
    socket.destroy()
    await root.stop()
  }
}

test('a request is read even if it arrives byte by byte', async () => {
  expect(await send(...[...request].map((byte) => Buffer.of(byte)))).toEqual({ answer: '', wanted: [peerId] })
})

test('during a rotation, one common secret is enough', async () => {
  const newer = Array.from({ length: MAX_SECRETS - 1 }, () => ({ secret: randomBytes(32), until: undefined }))
  const rotated = new MeshSecrets([...newer, ...secrets.valid()])
  expect((await send(encodeHandoffRequest(peerId, rotated))).wanted).toEqual([peerId])
})

test.for([
  ['has another secret', encodeHandoffRequest(peerId, new MeshSecrets(randomBytes(32)))],
  ['is damaged', Buffer.from(request).fill('/', 30, 40)],
] as const)('a request that %s is refused without an answer', async ([, bytes]) => {
  expect(await send(bytes)).toEqual({ answer: '', wanted: [] })
})

test('requests do not show which peer is wanted', () => {
  expect(request.includes(peerId)).toBe(false)
  expect(encodeHandoffRequest(peerId, secrets)).not.toEqual(request)
})

test("a relay's closed port does not count as the death of the peer behind it", async () => {
  await using hosts = await twoHosts()
  const relay = relayAddress(hosts.there.addresses())!
  await hosts.there.stop()
  expect(await hosts.here.connect(hosts.there.peerId, [relay]).catch(outcomeOf)).toBe('refused')
  expect(await hosts.here.connect(peerId, [relayedBy(relay)]).catch(outcomeOf)).toBe('failed')
})
