import { randomBytes } from 'node:crypto'
import { afterEach, beforeEach } from 'vitest'
import { type JoinedMesh, joinMesh } from '../../../../index.ts'
import { type Network, startNetwork } from '../../../../node/network/network.ts'
import { openIdentity } from '../../../../node/network/security/identity.ts'
import { PLACEMENT_ID_LENGTH, SPAWN_PROTOCOL } from '../../../../nursery/placement/spawn-protocol.ts'
import { currentRuntime } from '../../../../nursery/runtime/actor-runtime.ts'
import { FrameStream } from '../../../../rpc/wire/frame-stream.ts'
import { libp2pWire } from '../../../../rpc/wire/wire.ts'

let mesh: JoinedMesh
let raw: Network

/** During each test, this process is the host `alpha`, and a bare libp2p node of its mesh sends it frames. */
export function useRawOwner(): void {
  beforeEach(async () => {
    mesh = await joinMesh({ mesh: 'placement', name: 'alpha', allowSpawn: true, logLevel: 'error' })
    raw = await startNetwork({ identity: await openIdentity(), secret: currentRuntime().options.secrets })
  })

  afterEach(async () => {
    await raw.stop()
    await mesh.leave()
  })
}

/** Replaces the host by a root without `allowSpawn`. */
export async function rejoin(): Promise<void> {
  await mesh.leave()
  mesh = await joinMesh({ mesh: 'placement', name: 'closed', logLevel: 'error' })
}

interface Talk {
  readonly frames: unknown[][]
  readonly stream: FrameStream
  closed: boolean
}

export async function open(): Promise<Talk> {
  const connection = await raw.connect(mesh.actor.id, mesh.actor.addresses)
  const frames: unknown[][] = []
  const wire = libp2pWire(await connection.newStream(SPAWN_PROTOCOL))
  const talk: { frames: unknown[][]; stream?: FrameStream; closed: boolean } = { frames, closed: false }
  talk.stream = new FrameStream(wire, {
    onFrame: (frame) => void frames.push(frame as unknown[]),
    onClose: () => {
      talk.closed = true
    },
  })
  return talk as Talk
}

export const number = (): string => randomBytes(PLACEMENT_ID_LENGTH / 2).toString('hex')

export const order = {
  owner: { name: 'raw', addresses: [] },
  name: 'walter',
  modules: [{ name: 'greenroom/test/nursery/fixtures/placed.ts', namespace: 'placed' }],
  statespace: {},
  metadata: {},
  logLevel: 'error',
  graceMs: 1_000,
  normalGraceMs: 1_000,
  bootTimeoutMs: 60_000,
  limits: {},
  treeKey: new Uint8Array(32),
  stacks: 'tree',
  startMethod: 'process',
  warmActors: 2,
  beatMs: 200,
  lostAfterMs: 1_000,
}
