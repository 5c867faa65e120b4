import { randomBytes } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { Cancelled } from '../../../node/errors/errors.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { Lane } from '../../../rpc/caller/lane.ts'
import { NARROW_WINDOW, WINDOW_ITEMS } from '../../../rpc/flow/receive-window.ts'
import { Stats } from '../../../rpc/stats/stats.ts'
import { Channel } from '../../../rpc/streams/channel.ts'
import { FrameReader } from '../../../rpc/wire/frame-reader.ts'
import { FrameStream } from '../../../rpc/wire/frame-stream.ts'
import { MAX_WIDE_CHANNELS, Multiplexer } from '../../../rpc/wire/multiplexer.ts'
import { CANCEL, CHUNK, END, ITEM, LANE_PROTOCOL, RESULT, STREAM_PROTOCOL } from '../../../rpc/wire/protocol.ts'
import { TreeAuth } from '../../../rpc/wire/tree-auth.ts'
import { eventually } from '../../support/eventually.ts'
import { type InProcessActor, type InProcessMesh, meshInProcess } from '../../support/mesh-in-process.ts'
import { framed } from '../fixtures/frames.ts'
import { randomSource } from '../fixtures/random.ts'
import { RecordingWire } from '../fixtures/recording-wire.ts'
import { add, count, doubler, flood, once, repeat, resetStage, stage } from '../fixtures/stage.ts'

describe('between actors', () => {
  let mesh: InProcessMesh
  let a: InProcessActor
  let b: InProcessActor
  beforeAll(async () => {
    mesh = await meshInProcess([stage])
    ;[a, b] = mesh.actors as [InProcessActor, InProcessActor]
  })
  afterAll(async () => await mesh[Symbol.asyncDispose]())
  beforeEach(resetStage)

  const untilNoneIsOpen = async () =>
    await eventually('no stream is open', () => [a, b].every(({ rpc }) => rpc.stats(true).streams.open === 0))

  test('streams and contexts open no libp2p stream, not even the first ones', async () => {
    const portal = a.portalTo(b)
    await using stream = portal.run(once)
    await using context = await portal.openContext(doubler)
    await stream.next()
    await context.stream().send(2)
    expect(await context.stream().next()).toEqual({ done: false, value: 4 })
    const protocols = (await a.network.connect(b.id, [])).streams.map(({ protocol }) => protocol)
    expect(protocols).toContain(LANE_PROTOCOL)
    expect(protocols).not.toContain(STREAM_PROTOCOL)
  })

  test('stuck readers hold a bounded number of items, and delay no other stream', async () => {
    const portal = a.portalTo(b)
    const idle = Array.from({ length: MAX_WIDE_CHANNELS - 2 }, () => portal.run(once))
    const stuck = Array.from({ length: 10 }, () => portal.run(flood))
    const unread = () =>
      a.rpc.openStreams().flatMap(({ functionId, queued }) => (functionId.endsWith('#flood') ? queued : []))
    const full = stuck.map((_, index) => (index < 2 ? WINDOW_ITEMS : NARROW_WINDOW.items))
    await eventually('their windows are full', () => String(unread()) === String(full))

    expect(await Array.fromAsync(portal.run(count, 5_000))).toEqual(Array.from({ length: 5_000 }, (_, i) => i))
    for (const size of [3_000, 100_000, 1_000_000]) {
      await using large = portal.run(flood, size)
      for (let i = 0; i < 5; i++) expect((await large.next()).value).toHaveLength(size)
    }
    expect(await portal.run(add, 1, 2)).toBe(3)
    expect(unread()).toEqual(full)

    await Promise.all([...idle, ...stuck].map(async (stream) => await stream.return()))
    await untilNoneIsOpen()
  })

  test('stuck readers of narrow channels hold only a part of a large item, and can still read it', async () => {
    const portal = a.portalTo(b)
    const idle = Array.from({ length: MAX_WIDE_CHANNELS }, () => portal.run(once))
    await Promise.all(idle.map(async (stream) => await stream.next()))
    const received = () => a.rpc.stats(true).bytes.received
    const before = received()
    const sizes = [4_000, 8_190, 9_000, 100_000, 300_000]
    const stuck = sizes.map((size) => portal.run(flood, size))
    const spent = () => b.rpc.openStreams().filter(({ credit }) => credit.bytes === 0)
    await eventually('their windows are full', () => spent().length === sizes.length)
    expect(await Array.fromAsync(portal.run(count, 100))).toHaveLength(100)
    expect(received() - before).toBeLessThan(sizes.length * 2.1 * NARROW_WINDOW.bytes)

    for (const [index, stream] of stuck.entries())
      for (let i = 0; i < 5; i++) expect((await stream.next()).value).toBe('x'.repeat(sizes[index]!))
    await using context = await portal.openContext(repeat)
    for (const bytes of sizes.flatMap((size) => [randomBytes(size), new Uint8Array(randomBytes(size))])) {
      await context.stream().send(bytes)
      expect(isDeepStrictEqual((await context.stream().next()).value, bytes)).toBe(true)
    }
    await context[Symbol.asyncDispose]()
    await Promise.all([...idle, ...stuck].map(async (stream) => await stream.return()))
    await untilNoneIsOpen()
  })

  test('contexts that send at once each get their own messages, in order', async () => {
    const talk = async (from: number) => {
      await using context = await a.portalTo(b).openContext(doubler)
      const stream = context.stream()
      const sent = Array.from({ length: 200 }, (_, i) => from + i)
      const answers = Array.fromAsync(stream)
      for (const value of sent) await stream.send(value)
      stream.end()
      expect(await answers).toEqual(sent.map((value) => 2 * value))
    }
    await Promise.all(Array.from({ length: 50 }, (_, i) => talk(1_000 * i)))
    await untilNoneIsOpen()
  })
})

describe('on one lane', () => {
  function openLane() {
    const wire = new RecordingWire()
    let lastId = 0
    const lane = new Lane({
      peer: { name: 'gretchen', id: '12D3KooWgretchen' },
      stats: new Stats(),
      peerAuth: new TreeAuth('donny', new Uint8Array(32), 'tree').forPeer('gretchen'),
      nextId: () => ++lastId,
      onClose: async () => undefined,
      openPart: async () => await Promise.reject(new Error('no part is opened here')),
    })
    lane.open(wire)
    const start = async (kind: 'stream' | 'context') => {
      let channel!: Channel
      const call = await lane.start('film#hi', [], kind, new CancelScope(), undefined, (own) => {
        channel = new Channel(own)
        channel.beginOnLane(kind, 'caller')
      })
      return { call, channel }
    }
    /** The type and id of each frame that has left. */
    const sent = () => {
      const frames: number[][] = []
      const reader = new FrameReader({
        onFrame(frame) {
          const [type, id, bytes] = frame as number[]
          frames.push([type!, id!])
          if (type === CHUNK) reader.expectChunk(bytes!)
        },
        onChunkBytes: () => false,
      })
      reader.push(wire.bytes())
      return frames
    }
    return { wire, lane, start, sent }
  }

  const chunk = (id: number, ...frames: unknown[]) => {
    const bytes = framed(...frames)
    return Buffer.concat([framed([CHUNK, id, bytes.length]), bytes])
  }

  test('a cancel passes the data that waits for the connection, and the channels then take turns', async () => {
    const { wire, lane, start, sent } = openLane()
    const contexts = await Promise.all(Array.from({ length: 20 }, () => start('context')))
    await nextTurn()
    wire.accepts = false
    const before = sent().length
    for (const { channel } of contexts) void channel.send(new Uint8Array(100_000))
    await nextTurn()
    contexts[19]!.call.cancel(new Cancelled('donny', 'enough'))
    for (let drains = 0; drains < 20; drains++) {
      wire.onDrain!()
      await nextTurn()
    }
    const chunks = contexts.map(({ call }) => [CHUNK, call.id])
    expect(sent().slice(before)).toEqual(chunks.toSpliced(1, 0, [CANCEL, 20]))
    lane.close()
  })

  test('a finished channel frees its wide window once, even while its last bytes wait', async () => {
    const wire = new RecordingWire()
    const frames = new FrameStream(wire, { onFrame() {}, onClose() {} })
    const channels = new Multiplexer(wire, frames)
    const [first] = Array.from({ length: MAX_WIDE_CHANNELS }, (_, id) => channels.open(id, false))
    wire.accepts = false
    frames.send([RESULT, 0, undefined])
    frames.flush()
    first!.send(framed([END, 0]))
    first!.close(true)
    expect(channels.size).toBe(MAX_WIDE_CHANNELS)
    expect(channels.open(MAX_WIDE_CHANNELS, false).isNarrow).toBe(false)

    wire.onDrain!()
    await eventually('its last bytes have left', () => channels.size === MAX_WIDE_CHANNELS)
    expect(channels.open(MAX_WIDE_CHANNELS + 1).isNarrow).toBe(true)
    frames.close()
  })

  test('a lane that is replaced stays open for the items that a reply has passed', async () => {
    const { wire, lane, start } = openLane()
    const { call, channel } = await start('stream')
    lane.retire()
    wire.onData!(framed([RESULT, call.id, undefined]))
    expect(wire.closed).toBe(false)
    wire.onData!(chunk(call.id, [ITEM, 'last'], [END, 1]))
    expect(wire.closed).toBe(true)
    expect([await channel.next(), await channel.next()]).toMatchObject([{ value: 'last' }, { done: true }])
  })

  test.each([1, 2, 3])('chunks arrive whole however the reads cut them, with seed %d', async (seed) => {
    const random = randomSource(seed)
    const { wire, lane, start } = openLane()
    const streams = [await start('stream'), await start('stream')]
    const items = Array.from({ length: 40 }, () => random.bytes(1 + random.int(3_000)))
    // The third id is that of no channel.
    const bytes = Buffer.concat(items.map((item, i) => chunk(1 + (i % 3), [ITEM, item])))
    for (let at = 0; at < bytes.length;) {
      const size = 1 + random.int(1_500)
      wire.onData!(Uint8Array.from(bytes.subarray(at, at + size)))
      at += size
    }
    for (const [index, { channel }] of streams.entries())
      for (const item of items.filter((_, i) => i % 3 === index)) expect((await channel.next()).value).toEqual(item)
    lane.close()
  })
})
