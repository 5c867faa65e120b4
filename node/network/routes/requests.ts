import type { Connection, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import * as v from '../../input/shapes.ts'
import type { Refusal } from './no-route.ts'
import { ROUTE_PROTOCOL, type RoutePlan } from './route-map.ts'

/** Bytes in a request about a route, or in its answer. @limit Protocol */
const MAX_ROUTE_BYTES = 64 * 1024

const VERBS = [
  // To a root: which relays may lead to the peer?
  'plan',
  // To a root: connect to the peer, and prepare both of you for my relayed connection.
  'relay',
  // From a relay: expect a relayed connection from the peer.
  'accept',
  // To a root: tell the peer to dial me.
  'reverse',
  // From that root: dial the peer.
  'dial',
] as const
type Verb = (typeof VERBS)[number]

export interface Request {
  readonly verb: Verb
  readonly peer: string
  /** With `reverse` and `dial`: the asker has no address, so it is dialled through the root that passes this on. */
  readonly circuit?: boolean | undefined
}

export interface Answer {
  /** `busy` comes before the final answer, and says that a connection waits for the peer. */
  readonly status: 'ok' | 'busy' | Refusal
  readonly plan?: RoutePlan | undefined
}

const stop = v.object({ id: v.string, name: v.string, addresses: v.list(v.string) })
const requestShape: v.Shape<Request> = v.object({
  verb: v.oneOf(...VERBS),
  peer: v.utf8(1, 128),
  circuit: v.optional(v.boolean),
})
const answerShape = v.object({
  status: v.string,
  plan: v.optional(v.object({ name: v.string, root: v.string, isOff: v.boolean, relays: v.list(stop) })),
}) as v.Shape<Answer>

type Frames = ReturnType<typeof lpStream>

/** Sends a request and returns the final answer. */
export async function ask(
  connection: Connection,
  request: Request,
  signal: AbortSignal,
  onBusy?: () => void,
): Promise<Answer> {
  const stream = await connection.newStream(ROUTE_PROTOCOL, { signal })
  try {
    const frames = lpStream(stream, { maxDataLength: MAX_ROUTE_BYTES })
    await write(frames, request, signal)
    for (;;) {
      const answer = await read(frames, answerShape, signal)
      if (answer.status !== 'busy') return answer
      onBusy?.()
    }
  } finally {
    // This also stops the other side's work, if the answer is no longer wanted.
    stream.abort(new Error('the request has ended'))
  }
}

/** Answers the request on a stream. The handler's signal aborts when the asker gives up. */
export async function answer(
  stream: Stream,
  signal: AbortSignal,
  handle: (request: Request, sayBusy: () => void) => Promise<Answer>,
): Promise<void> {
  const frames = lpStream(stream, { maxDataLength: MAX_ROUTE_BYTES })
  const request = await read(frames, requestShape, signal)
  // If this fails, so does the final answer.
  const sayBusy = (): void => void write(frames, { status: 'busy' }, signal).catch(() => {})
  await write(frames, await handle(request, sayBusy), signal)
  await stream.close({ signal })
}

async function write(frames: Frames, message: Request | Answer, signal: AbortSignal): Promise<void> {
  await frames.write(Buffer.from(JSON.stringify(message)), { signal })
}

async function read<T>(frames: Frames, shape: v.Shape<T>, signal: AbortSignal): Promise<T> {
  const text = Buffer.from((await frames.read({ signal })).subarray()).toString()
  return v.read(shape, JSON.parse(text), (why) => new Error(`a message about a route is invalid: ${why}`))
}
