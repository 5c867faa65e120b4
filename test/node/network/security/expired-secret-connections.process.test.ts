import { randomBytes } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Network } from '../../../../node/network/network.ts'
import { redirectLogs, setLogLevel } from '../../../../node/actor/log.ts'
import { MeshSecrets, type TimedSecret } from '../../../../node/network/security/mesh-secrets.ts'
import { KNOWS_PROTOCOL } from '../../../../node/network/security/expired-secret-connections.ts'
import { startMemoryNetwork } from '../../../../testing/memory-network.ts'
import { deadline } from '../../../support/headroom.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'

expectNothingLeft()

const former = new Uint8Array(randomBytes(32))
const newest = new Uint8Array(randomBytes(32))

class Peer implements AsyncDisposable {
  readonly secrets: MeshSecrets
  readonly id: string
  readonly network: Network

  private constructor(secrets: MeshSecrets, id: string, network: Network) {
    this.secrets = secrets
    this.id = id
    this.network = network
  }

  static async start(secrets: Uint8Array | readonly TimedSecret[] = former): Promise<Peer> {
    const known = new MeshSecrets(secrets)
    const { identity, network } = await startMemoryNetwork(known)
    return new Peer(known, identity.peerId, network)
  }

  async meet(other: Peer): Promise<void> {
    await this.network.connect(other.id, other.network.addresses(), AbortSignal.timeout(deadline(5_000)))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.network.stop()
  }
}

const changed = (until: number): TimedSecret[] => [
  { secret: newest, until: undefined },
  { secret: former, until },
]

// Security: Keep an unregistered connection through a rotation
test('a connection closes when its secret expires, unless the peer was a member before or proves a valid secret', async () => {
  await using ada = await Peer.start()
  await using member = await Peer.start()
  await using unseen = await Peer.start()
  await using stranger = await Peer.start()
  await using late = await Peer.start()
  ada.network.expiredSecrets.follow((peer) => peer === member.id || peer === late.id)
  for (const peer of [member, unseen, stranger]) await peer.meet(ada)
  const until = Date.now() + deadline(1_000)
  ada.secrets.set(changed(until))
  unseen.secrets.set(changed(until))
  // as a member that came since, as far as its record goes
  await late.meet(ada)
  expect(ada.secrets.hasNewest(unseen.id)).toBe(false)

  await eventually(
    'the others are cut off',
    () => !ada.network.isConnected(stranger.id) && !ada.network.isConnected(late.id),
  )
  expect(Date.now()).toBeGreaterThanOrEqual(until)
  await eventually('it has shown it', () => ada.secrets.hasNewest(unseen.id))
  // it has answered nothing: it may be busy
  expect([member, unseen].map(({ id }) => ada.network.isConnected(id))).toEqual([true, true])
  await expect(stranger.meet(ada)).rejects.toThrow(/./)
})

test('a host started during a rotation disconnects peers that have only the old secret, and logs why', async () => {
  const lines: string[] = []
  const restore = redirectLogs((line) => void lines.push(line))
  setLogLevel('info')
  onTestFinished(() => {
    setLogLevel('warn')
    restore()
  })
  const until = Date.now() + deadline(1_500)
  await using young = await Peer.start(changed(until))
  await using stranger = await Peer.start()
  await stranger.meet(young)
  await eventually('it is cut off', () => !young.network.isConnected(stranger.id))
  expect(Date.now()).toBeGreaterThanOrEqual(until)
  expect(lines.join()).toMatch(/proved no valid secret: UnsupportedProtocolError/)
})

test('a connection does not outlive a secret that expired during its handshake', async () => {
  await using ada = await Peer.start(changed(Date.now() + 3_600_000))
  await using stranger = await Peer.start()
  const prove = ada.secrets.prove.bind(ada.secrets)
  const handshake = vi.spyOn(ada.secrets, 'prove').mockImplementation((peer, secret) => {
    ada.secrets.set(changed(Date.now()))
    prove(peer, secret)
  })
  // The dial may fail, if the connection is cut before it returns.
  await ada.meet(stranger).catch(() => {})
  expect(handshake).toHaveBeenCalledOnce()
  await eventually('it is cut off', () => !ada.network.isConnected(stranger.id))
})

// Security: Replay that proof
test('a member’s proof cannot be replayed by another peer', async () => {
  await using ada = await Peer.start()
  await using honest = await Peer.start()
  await using stranger = await Peer.start()
  // who has known it for long, and does not cut it off meanwhile
  honest.network.expiredSecrets.follow((peer) => peer === stranger.id)
  await stranger.meet(ada)
  await stranger.meet(honest)
  const until = Date.now() + deadline(1_000)
  for (const { secrets } of [ada, honest]) secrets.set(changed(until))
  let passedOn = 0
  // the stranger asks the honest one whatever it is asked, and gives that answer
  await stranger.network.handle(KNOWS_PROTOCOL, (stream) => {
    stream.addEventListener('message', ({ data }) => {
      void (async () => {
        const connection = await stranger.network.connect(honest.id, [])
        const other = await connection.newStream(KNOWS_PROTOCOL)
        other.addEventListener('message', (answer) => {
          passedOn++
          stream.send(answer.data)
        })
        other.send(data)
      })()
    })
  })
  await eventually('it is cut off', () => !ada.network.isConnected(stranger.id))
  expect(passedOn).toBeGreaterThan(0)
})
