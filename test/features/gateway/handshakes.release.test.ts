// Alone: thousands of connections must open before the first handshake times out.
import { connect, type Socket } from 'node:net'
import { expect, test } from 'vitest'
import { invite, joinMesh, observeMesh } from '../../../index.ts'
import { MAX_INBOUND_HANDSHAKES } from '../../../node/network/libp2p-internals/inbound-handshakes.ts'
import { readGuestInvitation } from '../../../rpc/guest/guest-invitation.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'

/** Connections that open together. All must be open before the first one's handshake times out. */
const BATCH = 64

useRuntimeDir()
expectNothingLeft()

test('a gateway closes connections beyond its limit on handshakes, and takes guests once those are gone', async () => {
  await using _root = await joinMesh({ mesh: 'market', gateway: '127.0.0.1:0' })
  const invitation = await invite('market', { can: 'see' })
  const port = Number(readGuestInvitation(invitation).addresses[0]!.split('/')[4])
  const silent: Socket[] = []
  const open = async (): Promise<void> => {
    // A refused socket is reset, which the test sees as its end.
    const socket = connect(port, '127.0.0.1').on('error', () => {})
    silent.push(socket.resume())
    await new Promise((resolve) => socket.once('connect', resolve).once('close', resolve))
  }
  try {
    while (silent.length < MAX_INBOUND_HANDSHAKES)
      await Promise.all(Array.from({ length: Math.min(BATCH, MAX_INBOUND_HANDSHAKES - silent.length) }, open))
    for (let i = 0; i < 3; i++) await open()
    await eventually('the last is closed', () => silent.at(-1)!.closed)
    expect(silent.filter(({ closed }) => closed)).toHaveLength(3)
  } finally {
    for (const socket of silent) socket.destroy()
  }
  const guest = await eventually('a guest is admitted', () => observeMesh({ join: invitation }))
  await guest.leave()
})
