import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { LimitExceeded, ProtocolError } from '../../../node/errors/errors.ts'
import { FlowLink, LINK_PROBE_MS } from '../../../rpc/flow/link.ts'
import { MAX_WINDOW_BYTES, ReceiveWindow, WINDOW_BYTES, WINDOW_ITEMS } from '../../../rpc/flow/receive-window.ts'
import { IDLE_WINDOW_MS, WINDOW_BUDGET_BYTES, WindowBudget } from '../../../rpc/flow/window-budget.ts'
import { Channel } from '../../../rpc/streams/channel.ts'
import { CREDIT, END, HELLO, ITEM, MAX_PIECE_BYTES, PING, PONG, RECLAIM, RETURN } from '../../../rpc/wire/protocol.ts'
import { framed, unframed } from '../fixtures/frames.ts'
import { RecordingWire } from '../fixtures/recording-wire.ts'
import { SimulatedLink } from '../fixtures/simulated-link.ts'

const PIECE = new Uint8Array(64 * 1024)

interface Flow {
  taken: number
  /** The consumer stops reading after this many items. */
  limit: number
  readonly consumer: Channel
  readonly producer: Channel
}

/** Sends one item over and over until the stream is closed. */
function flow([consumer, producer]: Channel[], item: unknown = PIECE, limit = Infinity): Flow {
  const state = { taken: 0, limit, consumer: consumer!, producer: producer! }
  const produce = async (): Promise<void> => {
    for (;;) await state.producer.send(item)
  }
  const consume = async (): Promise<void> => {
    for (; state.taken < state.limit; state.taken++) await state.consumer.next()
  }
  void Promise.allSettled([produce(), consume()])
  return state
}

/** Each flow's share of the bandwidth, and a call's worst time in round trips. */
async function observe(link: SimulatedLink, flows: Flow[], ms = 20 * link.roundTripMs) {
  const before = flows.map(({ consumer }) => consumer.bytesReceived)
  const trips = await link.run(ms)
  const shares = flows.map(({ consumer }, i) => (consumer.bytesReceived - before[i]!) / (link.megabits * 125 * ms))
  return { trips, shares, used: shares.reduce((a, b) => a + b) }
}

const freeShare = (link: SimulatedLink): number =>
  link.near.link.budget.allowance({ bytes: 0 }) / new WindowBudget().allowance({ bytes: 0 })

describe('bytes in flight', () => {
  test.each([
    [2, 1_000, 1, PIECE.length],
    [40, 20, 1, PIECE.length],
    [40, 20, 8, PIECE.length],
    [40, 100, 1, 300_000],
    [40, 100, 16, 1_000_000],
    [200, 50, 1, 8_000],
  ])(
    'at %i ms and %i Mbit/s, %i streams of %i-byte items share the whole link, and a call takes 3 round trips at most',
    async (roundTripMs, megabits, streams, bytes) => {
      using link = new SimulatedLink(roundTripMs, megabits)
      link.hasCalls = true
      const flows = Array.from({ length: streams }, () => flow(link.open(), new Uint8Array(bytes)))
      await link.run(15 * roundTripMs)
      const { trips, used, shares } = await observe(link, flows)
      expect(used).toBeGreaterThan(0.9)
      expect(Math.min(...shares)).toBeGreaterThan(0.5 / streams)
      expect(trips).toBeLessThanOrEqual(3)
    },
  )

  test('streams in both directions do not build a queue over time', async () => {
    using link = new SimulatedLink(250, 8)
    const flows = [flow(link.open()), flow(link.open().toReversed())]
    await link.run(5 * LINK_PROBE_MS)
    const { trips, shares } = await observe(link, flows)
    expect(Math.min(...shares)).toBeGreaterThan(0.6)
    // PONGs queue behind data here and arrive in bunches, which causes bursts.
    expect(trips).toBeLessThanOrEqual(3.5)
  })

  test.each([{ megabits: 4 }, { megabits: 40 }, { roundTripMs: 600 }, { roundTripMs: 50 }])(
    'the limit follows a link that changes to %o',
    async (change) => {
      using link = new SimulatedLink(200, 16)
      const flows = [flow(link.open())]
      await link.run(2_000)
      Object.assign(link, change)
      await link.run(link.roundTripMs > 200 ? 4 * LINK_PROBE_MS : 1.5 * LINK_PROBE_MS)
      const { trips, used } = await observe(link, flows)
      expect(used).toBeGreaterThan(0.85)
      expect(trips).toBeLessThanOrEqual(3)
    },
  )

  test('streams that are aborted with bytes in flight do not hold up the others', async () => {
    using link = new SimulatedLink(40, 20)
    const [last, ...others] = Array.from({ length: 8 }, () => flow(link.open()))
    await link.run(600)
    for (const { producer } of others) producer.abort(new Error('cancelled'))
    expect((await observe(link, [last!], 2_000)).used).toBeGreaterThan(0.85)
  })

  test('sends that nobody awaits keep their order and precede the end, on a full link too', async () => {
    using link = new SimulatedLink(40, 20)
    for (let i = 0; i < 3; i++) flow(link.open())
    const [consumer, producer] = link.open()
    await link.run(400)
    const items = Array.from({ length: 10 }, (_, i) => String(i).repeat(10_000))
    const sends = Promise.all(items.map(async (item) => await producer.send(item)))
    producer.end()
    await Promise.all([link.run(400), sends])
    for (const value of items) expect(consumer.next()).toEqual({ done: false, value })
    expect(consumer.next()).toEqual({ done: true, value: undefined })
  })
})

describe('receive windows', () => {
  test('the window of small items grows', async () => {
    using link = new SimulatedLink(40, 100)
    const numbers = flow(link.open(), 1, 20 * WINDOW_ITEMS)
    await link.run(7 * 40)
    expect(numbers.taken).toBe(20 * WINDOW_ITEMS)
  })

  test('a consumer that slows down stops its producer, and its window shrinks again', async () => {
    using link = new SimulatedLink(40, 100)
    const { consumer, producer } = flow(link.open(), PIECE, 100)
    await link.run(1_500)
    const sent = producer.itemsSent
    expect(consumer.queued).toBeGreaterThan(10)
    await link.run(400)
    expect(producer.itemsSent).toBe(sent)
    for (let i = 0; i < 60; i++) {
      await consumer.next()
      await link.run(200)
    }
    expect(consumer.queued * PIECE.length).toBeLessThanOrEqual(WINDOW_BYTES)
  })

  test('1,000 streams that stall at full speed stay within the budget, and do not slow a large value', async () => {
    using link = new SimulatedLink(40, 10_000)
    link.open()
    await link.run(60)
    let granted = 0
    const windows = Array.from({ length: 1_000 }, () => {
      let credit = WINDOW_BYTES
      const window = new ReceiveWindow(
        link.near.link,
        (_, bytes) => {
          credit += bytes
        },
        () => {},
      )
      for (let i = 0; i < 500; i++) {
        credit -= PIECE.length
        window.take(1, PIECE.length, 0)
      }
      expect(credit).toBeGreaterThan(0)
      granted += credit + MAX_PIECE_BYTES
      return window
    })
    expect(granted).toBeGreaterThan(0.75 * WINDOW_BUDGET_BYTES)
    expect(granted).toBeLessThanOrEqual(WINDOW_BUDGET_BYTES)
    const large = flow(link.open(), new Uint8Array(4_000_000), 1)
    await link.run(8 * 40)
    expect(large.taken).toBe(1)
    large.consumer.close()
    for (const window of windows) window.close(0, 0)
    expect(freeShare(link)).toBe(1)
  })

  test.each([0, 1])('streams that slow to %i items give their budget to a later one, and can resume', async (items) => {
    using link = new SimulatedLink(200, 80)
    // A small budget is used up sooner.
    link.near.link.budget.resize({ bytes: 0 }, WINDOW_BUDGET_BYTES / 3 - 4 * 1024 * 1024)
    const free = freeShare(link)
    const idle = Array.from({ length: 12 }, () => link.open())
    const transfer = async (count: number, item: unknown, ms: number): Promise<void> => {
      const transfers = idle.flatMap(([consumer, producer]) =>
        Array.from({ length: count }, async () => await Promise.all([producer.send(item), consumer.next()])),
      )
      await Promise.all([link.run(ms), ...transfers])
    }
    await transfer(20, PIECE, 4_000)
    expect(freeShare(link)).toBeLessThan(free / 2)
    await transfer(items, 'tick', IDLE_WINDOW_MS / 2)
    const later = flow(link.open())
    await link.run(2_000)
    expect((await observe(link, [later], 2_000)).used).toBeGreaterThan(0.35)
    later.consumer.close()
    expect(freeShare(link)).toBe(free)
    await transfer(10, PIECE, 3_000)
    for (const [consumer] of idle) expect(consumer.itemsReceived).toBe(30 + items)
  })

  test('a finished stream holds budget until its last items are read', async () => {
    using link = new SimulatedLink(40, 100)
    const { consumer, producer } = flow(link.open(), PIECE, 40)
    await link.run(1_000)
    for (const end of [consumer, producer]) end.end()
    await link.run(100)
    expect(freeShare(link)).toBeLessThan(1)
    while (!(await consumer.next()).done);
    expect(freeShare(link)).toBe(1)
  })
})

describe('negotiation', () => {
  function accept(...frames: unknown[][]): { wire: RecordingWire; channel: Channel } {
    const wire = Object.assign(new RecordingWire(), { link: new FlowLink(new WindowBudget()) })
    const channel = new Channel(wire, { onHello: () => {} })
    wire.onData?.(framed(...frames))
    return { wire, channel }
  }

  test('a peer that made no offer gets no PING, and no more credit than it spent', async () => {
    const { wire, channel } = accept([HELLO, 1])
    await channel.send(PIECE)
    for (let i = 0; i < 10; i++) {
      wire.onData?.(framed([ITEM, PIECE]))
      await channel.next()
    }
    const cost = framed([ITEM, PIECE]).length - 4
    expect(unframed(wire.bytes()).slice(1)).toEqual(Array.from({ length: 10 }, () => [CREDIT, 1, cost]))
  })

  test('a whole window of unawaited sends and the end reach a peer that reads late', async () => {
    const { wire, channel } = accept([HELLO, 1, 0, true], [CREDIT, 0, MAX_WINDOW_BYTES - WINDOW_BYTES])
    wire.accepts = false
    const count = MAX_WINDOW_BYTES / PIECE.length - 1
    const sends = Promise.allSettled(Array.from({ length: count }, async () => await channel.send(PIECE)))
    channel.end()
    await turn()
    wire.accepts = true
    wire.onDrain?.()
    const frames = unframed(wire.bytes()) as unknown[][]
    expect(frames.at(-1)?.[0]).toBe(END)
    expect(frames.at(-1)?.[1]).toBe(count)
    expect(frames.filter(([type]) => type === ITEM).length).toBe(count)
    expect((await sends).filter(({ status }) => status === 'rejected')).toEqual([])
  })

  test('a peer that grants credit without reading aborts the stream', async () => {
    const { wire, channel } = accept([HELLO, 1])
    wire.accepts = false
    const sends: unknown[] = []
    while (wire.aborted === undefined && sends.length < 1_000) {
      sends.push(channel.send(PIECE))
      wire.onData?.(framed([CREDIT, 1, PIECE.length]))
    }
    expect(wire.aborted).toBeInstanceOf(LimitExceeded)
    expect(() => channel.send(1)).toThrow(LimitExceeded)
    await Promise.all(sends)
  })

  test('a sender returns only the credit above its initial window', () => {
    const { wire, channel } = accept([HELLO, 1, 0, true], [CREDIT, 5, 7], [RECLAIM], [RECLAIM])
    expect(unframed(wire.bytes()).slice(1)).toEqual([
      [RETURN, 5, 7],
      [RETURN, 0, 0],
    ])
    expect(channel.credit).toEqual({ items: WINDOW_ITEMS, bytes: WINDOW_BYTES })
  })

  test.each([
    ['a RETURN of the initial window', [[RETURN, 0, 1]]],
    ['a PONG too many', [[PONG], [PONG]]],
    ['a PING without a time', [[PING, 'soon']]],
    ['credit above the largest window', [[CREDIT, 0, MAX_WINDOW_BYTES]]],
    ['items beyond the window', Array.from({ length: 4 }, () => [ITEM, PIECE])],
  ])('%s aborts the stream', (_, frames) => {
    expect(accept([HELLO, 1, 0, true], ...frames).wire.aborted).toBeInstanceOf(ProtocolError)
  })
})
