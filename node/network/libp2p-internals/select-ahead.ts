// Optimistic multistream-select: the opener sends its first bytes behind its proposal, and checks the answer when it
// comes. The bytes are the same as without it. libp2p declares this as `negotiateFully: false`, but ignores the option.
import {
  type Connection,
  type ConnectionEncrypter,
  type ConnectionProtector,
  type CreateStreamOptions,
  type MessageStream,
  type MultiaddrConnection,
  type NewStreamOptions,
  type Stream,
  type StreamCloseEvent,
  StreamMessageEvent,
  type StreamMuxerFactory,
} from '@libp2p/interface'
import { pingBehindData } from './connection-fields.ts'
import { socketOf } from './tcp-sockets.ts'

const HEADER = lineOf('/multistream/1.0.0')

/** libp2p passes the options of `newStream` on to the multiplexer. */
interface AheadOptions {
  readonly onCreated?: (stream: Stream) => void
}

/** A stream that is being opened. */
export interface Opening {
  readonly stream: Promise<Stream>
  /** Resolves when the peer has read the proposal, or the connection has closed. Never rejects. */
  readonly seen: Promise<unknown>
}

/** Opens a stream without waiting for the peer, whose refusal aborts it. The node needs {@link allowOpeningAhead}. */
export function openAhead(connection: Connection, protocol: string): Opening {
  let answer: Promise<void> | undefined
  const options: NewStreamOptions & AheadOptions = {
    onCreated: (created) => {
      // libp2p does not negotiate a stream that has a protocol.
      created.protocol = protocol
      created.send(proposalOf(protocol))
      answer = takeAnswer(created, protocol)
      // The stream's user gets the same error.
      answer.catch(() => {})
    },
  }
  const stream = connection.newStream(protocol, options)
  // A stream that this side has reset gets no answer.
  return { stream, seen: stream.then(async () => await answer).catch(async () => await untilRead(connection)) }
}

/** Wraps a multiplexer factory for {@link openAhead}. */
export function allowOpeningAhead(make: () => StreamMuxerFactory): () => StreamMuxerFactory {
  return () => {
    const factory = make()
    const createStreamMuxer = factory.createStreamMuxer.bind(factory)
    factory.createStreamMuxer = (connection) => {
      const muxer = createStreamMuxer(connection)
      const createStream = muxer.createStream.bind(muxer)
      muxer.createStream = async (options?: CreateStreamOptions & AheadOptions) => {
        const stream = await createStream(options)
        options?.onCreated?.(stream)
        return stream
      }
      return muxer
    }
    return factory
  }
}

/** Gives libp2p the expected answer in advance, so that a dial starts its handshake at once. See {@link checkAnswer}. */
export function assumeEncrypter(protocol: string): () => ConnectionProtector {
  return () => ({
    protect: async (connection, options?: { readonly signal?: AbortSignal; readonly initiator?: boolean }) => {
      // In hole punching both sides dial, and only one proposes.
      if (connection.direction !== 'outbound' || options?.initiator === false) return connection
      connection.unshift(proposalOf(protocol))
      // A peer that refuses hangs up on what follows. A second write would then fail, and lose the unread refusal.
      const socket = socketOf(connection as MultiaddrConnection)
      socket?.cork()
      setImmediate(() => socket?.uncork())
      return connection
    },
  })
}

/** Makes an encrypter check the real answer, on a node with {@link assumeEncrypter}. */
export function checkAnswer<C>(make: (components: C) => ConnectionEncrypter): (components: C) => ConnectionEncrypter {
  return (components) => {
    const encrypter = make(components)
    const secure = encrypter.secureOutbound.bind(encrypter)
    encrypter.secureOutbound = async (connection, options) => {
      // A wrong answer fails the handshake too, but its own error comes first.
      const [, secured] = await Promise.all([takeAnswer(connection, encrypter.protocol), secure(connection, options)])
      return secured
    }
    return encrypter
  }
}

/** Takes the answer off a stream before later listeners see it. Any other answer than acceptance aborts the stream. */
async function takeAnswer(stream: MessageStream, protocol: string): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const expected = proposalOf(protocol)
  let received = Buffer.alloc(0)
  const onClose = ({ error }: StreamCloseEvent): void => reject(error ?? new Error('the peer closed without an answer'))
  const onMessage = (event: StreamMessageEvent): void => {
    event.stopImmediatePropagation()
    received = Buffer.concat([received, event.data.subarray()])
    const answer = received.subarray(0, expected.length)
    if (!answer.equals(expected.subarray(0, answer.length))) return stream.abort(refusalOf(protocol, answer))
    if (answer.length < expected.length) return
    stream.removeEventListener('message', onMessage)
    stream.removeEventListener('close', onClose)
    resolve()
    const rest = received.subarray(expected.length)
    // With a listener, `unshift` would wait for a timer.
    if (rest.length > 0 && stream.listenerCount('message') > 0) stream.dispatchEvent(new StreamMessageEvent(rest))
    else if (rest.length > 0) stream.unshift(rest)
  }
  stream.addEventListener('message', onMessage)
  stream.addEventListener('close', onClose)
  await promise
}

/** Only the refusal of a libp2p peer names the protocol. libp2p keeps nothing else of an error in a handshake. */
function refusalOf(protocol: string, answer: Buffer): Error {
  const isLibp2p = answer.subarray(0, HEADER.length).equals(HEADER)
  return new Error(isLibp2p ? `the peer does not serve ${protocol}` : 'the answer is not multistream-select')
}

/** Resolves when the peer has read all that was sent, or the connection has closed. yamux never ends a ping itself. */
async function untilRead(connection: Connection): Promise<void> {
  if (connection.status !== 'open') return
  const { promise, resolve } = Promise.withResolvers<unknown>()
  connection.addEventListener('close', resolve)
  // A ping fails only on a connection that is closing.
  pingBehindData(connection).then(resolve, resolve)
  await promise
  connection.removeEventListener('close', resolve)
}

/** A proposal, and equally its acceptance. */
function proposalOf(protocol: string): Buffer {
  return Buffer.concat([HEADER, lineOf(protocol)])
}

/** Our lines are shorter than 128 bytes, so their length takes one byte. */
function lineOf(text: string): Buffer {
  return Buffer.from(`${String.fromCodePoint(text.length + 1)}${text}\n`)
}
