import type { Connection, Stream } from '@libp2p/interface'

/** Inbound streams that a starting process holds until it can handle them. More are refused. @limit Internal */
export const MAX_STREAMS_EXPECTED = 16

/** Takes an inbound stream; has to attach its listeners before it awaits anything. */
export type StreamHandler = (stream: Stream, peer: string, connection: Connection) => void

/** Routes inbound streams by protocol, and queues them while an expected protocol has no handler yet. */
export class StreamHandlers {
  readonly #register: (protocol: string, handler: StreamHandler) => Promise<void>
  readonly #expected = new Map<string, ExpectedProtocol>()

  /** @param register registers a protocol with libp2p */
  constructor(register: (protocol: string, handler: StreamHandler) => Promise<void>) {
    this.#register = register
  }

  /** Takes inbound streams of a protocol. */
  async handle(protocol: string, handler: StreamHandler): Promise<void> {
    const expected = this.#expected.get(protocol)
    if (expected === undefined) return await this.#register(protocol, handler)
    expected.handler = handler
    for (const arrival of expected.waiting.splice(0)) handler(...arrival)
  }

  /** Accepts streams of a protocol before there is a handler: the first {@link MAX_STREAMS_EXPECTED} wait for it. */
  async expect(protocol: string): Promise<void> {
    const expected: ExpectedProtocol = { handler: undefined, waiting: [] }
    this.#expected.set(protocol, expected)
    await this.#register(protocol, (stream, peer, connection) => {
      const { handler, waiting } = expected
      if (handler !== undefined) handler(stream, peer, connection)
      else if (waiting.length < MAX_STREAMS_EXPECTED) waiting.push([stream, peer, connection])
      else stream.abort(new Error(`${MAX_STREAMS_EXPECTED} streams are already waiting for a handler of ${protocol}`))
    })
  }
}

interface ExpectedProtocol {
  handler: StreamHandler | undefined
  readonly waiting: Parameters<StreamHandler>[]
}
