import { randomBytes } from 'node:crypto'
import { afterEach, describe, expect, test } from 'vitest'
import { InvalidArgument, RemoteActorError } from '../../../node/errors/errors.ts'
import { TreeAuth, type StackPolicy, TREE_KEY_BYTES } from '../../../rpc/wire/tree-auth.ts'
import { CALL, FAILURE, KINSHIP, KINSHIP_BACK, LANE_PROTOCOL } from '../../../rpc/wire/protocol.ts'
import { libp2pWire } from '../../../rpc/wire/wire.ts'
import { FrameStream } from '../../../rpc/wire/frame-stream.ts'
import { eventually } from '../../support/eventually.ts'
import {
  type InProcessActor,
  type InProcessMesh,
  meshInProcess,
  newTree,
  type Tree,
} from '../../support/mesh-in-process.ts'
import { within } from '../../support/within.ts'
import { portals, raise, raiseAlong, resetStage, stage } from '../fixtures/stage.ts'

const key = (): Uint8Array => new Uint8Array(randomBytes(TREE_KEY_BYTES))

describe('a tree proof', () => {
  const treeKey = key()
  const donny = new TreeAuth('donny', treeKey, 'tree')
  const gretchen = new TreeAuth('gretchen', treeKey, 'tree')

  test('with the same key marks the peer as of the same tree', () => {
    const peer = gretchen.forPeer('donny')
    expect(peer.sameTree).toBe(false)
    peer.verify(donny.forPeer('gretchen').proof)
    expect(peer.sameTree).toBe(true)
  })

  test('with another key is ignored', () => {
    const peer = gretchen.forPeer('donny')
    peer.verify(new TreeAuth('donny', key(), 'tree').forPeer('gretchen').proof)
    expect(peer.sameTree).toBe(false)
  })

  test('cannot be replayed by or to another actor, or reflected', () => {
    const overheard = donny.forPeer('gretchen').proof
    for (const peer of [
      gretchen.forPeer('walter'),
      new TreeAuth('walter', treeKey, 'tree').forPeer('donny'),
      donny.forPeer('gretchen'),
    ]) {
      peer.verify(overheard)
      expect(peer.sameTree).toBe(false)
    }
  })

  test.each([undefined, null, '', 'x'.repeat(32), 7, [], new Uint8Array(0), new Uint8Array(32), new Uint8Array(33)])(
    'that is %o is ignored without an error',
    (proof) => {
      const peer = gretchen.forPeer('donny')
      peer.verify(proof)
      expect(peer.sameTree).toBe(false)
    },
  )

  test('once accepted is not undone by a wrong one', () => {
    const peer = gretchen.forPeer('donny')
    peer.verify(donny.forPeer('gretchen').proof)
    peer.verify(new Uint8Array(32))
    expect(peer.sameTree).toBe(true)
  })

  // Security: Read a hosting root's stacks through a hosted actor
  test('with a hosted actor’s own key admits that actor, and no other from its tree', () => {
    const own = key()
    const walter = new TreeAuth('walter', own, 'tree')
    const owner = new TreeAuth('owner', treeKey, 'tree')
    owner.addPeerKey('walter', own)
    const seen = owner.forPeer('walter')
    seen.verify(walter.forPeer('owner').proof)
    expect(seen.sameTree).toBe(true)
    const back = walter.forPeer('owner')
    back.verify(owner.forPeer('walter').proof)
    expect(back.sameTree).toBe(true)
    for (const other of [donny, gretchen]) {
      const stranger = other.forPeer('walter')
      stranger.verify(walter.forPeer('donny').proof)
      expect(stranger.sameTree).toBe(false)
    }
    owner.removePeerKey('walter')
    const later = owner.forPeer('walter')
    later.verify(walter.forPeer('owner').proof)
    expect(later.sameTree).toBe(false)
  })

  test('needs a key of TREE_KEY_BYTES', () => {
    expect(() => new TreeAuth('donny', new Uint8Array(TREE_KEY_BYTES - 1), 'tree')).toThrow(InvalidArgument)
  })
})

test.each<[StackPolicy, boolean, boolean]>([
  ['tree', false, true],
  ['mesh', true, true],
  ['none', false, false],
])('with %s, other trees see stacks: %s, the own tree: %s', (policy, stranger, kin) => {
  const treeKey = key()
  const peer = new TreeAuth('gretchen', treeKey, policy).forPeer('donny')
  expect(peer.seesStacks).toBe(stranger)
  peer.verify(new TreeAuth('donny', treeKey, policy).forPeer('gretchen').proof)
  expect(peer.seesStacks).toBe(kin)
})

describe('between actors', () => {
  let mesh: InProcessMesh | undefined
  afterEach(async () => {
    await mesh?.[Symbol.asyncDispose]()
    mesh = undefined
    resetStage()
  })

  async function meshOf(...trees: Tree[]): Promise<InProcessActor[]> {
    mesh = await meshInProcess([stage], trees.length, trees)
    const [a, b, c] = mesh.actors
    if (c !== undefined) portals.set('c', b!.portalTo(c)).set('a', c.portalTo(a!))
    return [...mesh.actors]
  }

  async function caught(call: Promise<unknown>): Promise<RemoteActorError> {
    const error = await within('the call', call).catch((reason: unknown) => reason)
    expect(error).toBeInstanceOf(RemoteActorError)
    return error as RemoteActorError
  }

  /** Every stack in an error, its causes and its errors. */
  function stacks(error: unknown): string[] {
    if (!(error instanceof Error)) return []
    const remote = error instanceof RemoteActorError ? error.remoteStack : (error.stack ?? '')
    return [remote, ...stacks(error.cause), ...((error as AggregateError).errors ?? []).flatMap(stacks)]
  }

  const RAISED_HERE = 'stage.ts'

  test('of one tree, a failure carries the stacks of all its errors, from the first call on', async () => {
    const tree = newTree()
    const [a, b] = await meshOf(tree, tree)
    for (const kind of ['range', 'aggregate']) {
      const error = await caught(a!.portalTo(b!).run(raise, kind))
      for (const stack of stacks(error)) expect(stack).toContain(RAISED_HERE)
    }
  })

  test('of two trees, no stack leaves, and each error still says where it was raised', async () => {
    const [a, b] = await meshOf(newTree(), newTree())
    const where = `at actor b (${b!.id.slice(-8)})`
    for (const kind of ['range', 'aggregate', 'registered', 'huge']) {
      const error = await caught(a!.portalTo(b!).run(raise, kind))
      expect(error.remoteStack).toBe('')
      expect(stacks(error).join('\n')).not.toContain(RAISED_HERE)
      expect((error.cause as Error).stack).toContain(where)
    }
    const { cause } = await caught(a!.portalTo(b!).run(raise, 'range'))
    expect((cause as Error).stack).toBe(`RangeError: boom\n    ${where}`)
    expect(((cause as Error).cause as Error).stack).toBe(`TypeError: because\n    ${where}`)
  })

  test('an actor that calls itself sees its own stacks', async () => {
    const [a] = await meshOf(newTree(), newTree())
    expect((await caught(a!.portalTo(a!).run(raise, 'range'))).remoteStack).toContain(RAISED_HERE)
  })

  test('a stack from the own tree is not forwarded to another tree', async () => {
    const tree = newTree()
    const [a, b] = await meshOf(newTree(), tree, tree)
    const error = await caught(a!.portalTo(b!).run(raiseAlong, ['c'], 'range'))
    expect(error).toMatchObject({ origin: { name: 'c' }, path: ['c', 'b'], remoteStack: '' })
    expect(stacks(error).join('\n')).not.toContain(RAISED_HERE)
  })

  test('an error from another tree stays without a stack when forwarded, and names its actor', async () => {
    const tree = newTree()
    const [a, b, c] = await meshOf(tree, tree, newTree())
    const error = await caught(a!.portalTo(b!).run(raiseAlong, ['c'], 'range'))
    expect(error.remoteStack).toBe('')
    expect((error.cause as Error).stack).toContain(`at actor c (${c!.id.slice(-8)})`)
  })

  test('the mesh policy shows stacks to other trees', async () => {
    const [a, b] = await meshOf(newTree(), newTree('mesh'))
    expect((await caught(a!.portalTo(b!).run(raise, 'range'))).remoteStack).toContain(RAISED_HERE)
  })

  test('the none policy hides stacks from the own tree too', async () => {
    const tree = newTree('none')
    const [a, b] = await meshOf(tree, tree)
    expect((await caught(a!.portalTo(b!).run(raise, 'range'))).remoteStack).toBe('')
  })

  /** A lane that a program without calls opened to an actor, and what came back on it. */
  async function rawLane(to: InProcessActor): Promise<{ lane: FrameStream; replies: unknown[][]; id: string }> {
    const network = await mesh!.rawHost()
    const connection = await network.connect(to.target.id, to.target.addresses)
    const replies: unknown[][] = []
    const lane = new FrameStream(libp2pWire(await connection.newStream(LANE_PROTOCOL)), {
      onFrame: (frame) => void replies.push(frame as unknown[]),
      onClose: () => {},
    })
    return { lane, replies, id: network.peerId }
  }

  // Security: Read another tree's error stacks
  test('a peer with no proof or a wrong one is served without stacks, and gets no proof back', async () => {
    const [, b] = await meshOf(newTree(), newTree())
    const { lane, replies } = await rawLane(b!)
    const proofs = [undefined, new Uint8Array(32), 'proof', { proof: 1 }]
    for (const [i, proof] of proofs.entries()) {
      lane.send([KINSHIP, 0, proof])
      lane.send([CALL, i + 1, 'stage#raise', ['range'], 0, 'value'])
    }
    await eventually('all calls are answered', () => replies.length === 1 + proofs.length)
    expect(replies[0]).toEqual([KINSHIP_BACK, 0, null, true, true, true])
    for (const [type, , failure] of replies.slice(1)) {
      expect(type).toBe(FAILURE)
      expect(JSON.stringify(failure)).not.toContain(RAISED_HERE)
    }
  })

  test('a valid proof is answered with a proof, once', async () => {
    const tree = newTree()
    const [, b] = await meshOf(tree, tree)
    const { lane, replies, id } = await rawLane(b!)
    const peer = new TreeAuth(id, tree.treeKey, 'tree').forPeer(b!.id)
    lane.send([KINSHIP, 0, peer.proof])
    lane.send([KINSHIP, 0, peer.proof])
    lane.send([CALL, 1, 'stage#raise', ['range'], 0, 'value'])
    await eventually('the call is answered', () => replies.some(([type]) => type === FAILURE))
    const back = replies.filter(([type]) => type === KINSHIP_BACK)
    expect(back).toHaveLength(1)
    peer.verify(back[0]![2])
    expect(peer.sameTree).toBe(true)
    expect(JSON.stringify(replies)).toContain(RAISED_HERE)
  })
})
