import { afterEach, expect, test, vi } from 'vitest'
import { FlowLink } from '../../../rpc/flow/link.ts'
import { WindowBudget } from '../../../rpc/flow/window-budget.ts'
import { Channel } from '../../../rpc/streams/channel.ts'
import { CREDIT, ITEM, PIECE_BYTES } from '../../../rpc/wire/protocol.ts'
import { framed, unframed } from '../fixtures/frames.ts'
import { RecordingWire } from '../fixtures/recording-wire.ts'

const PIECES = 17

afterEach(() => void vi.restoreAllMocks())

test.each([
  { producer: 'a fast producer', msPerPiece: 0, callsPerPiece: 0, writes: 3 },
  { producer: 'a slow producer', msPerPiece: 2, callsPerPiece: 0, writes: PIECES },
  { producer: 'a producer beside calls', msPerPiece: 0, callsPerPiece: 1, writes: PIECES },
  { producer: 'a producer on a slow link', msPerPiece: 0, callsPerPiece: 0, isSlow: true, writes: PIECES },
])(
  '$producer takes $writes writes, and may reuse its buffer',
  async ({ msPerPiece, callsPerPiece, isSlow, writes }) => {
    let now = 0
    vi.spyOn(performance, 'now').mockImplementation(() => now)
    const link = new FlowLink(new WindowBudget())
    if (isSlow !== true) vi.spyOn(link, 'isFast', 'get').mockReturnValue(true)
    const wire: RecordingWire = Object.assign(new RecordingWire(), {
      link,
      sendParts: (parts: readonly Uint8Array[]) => wire.send(Buffer.concat(parts)),
    })
    const channel = new Channel(wire)
    const piece = new Uint8Array(PIECE_BYTES)
    const cost = framed([ITEM, piece]).length - 4
    const fills = Array.from({ length: PIECES }, (_, i) => i)
    for (const fill of fills) {
      now += msPerPiece
      wire.traffic.calls += callsPerPiece
      await channel.send(piece.fill(fill))
      wire.onData?.(framed([CREDIT, 1, cost]))
    }
    expect(wire.sent).toHaveLength(writes)
    const items = unframed(wire.bytes()) as [number, Uint8Array][]
    expect(items.map(([, bytes]) => bytes.at(-1))).toEqual(fills)
    channel.close()
  },
)
