import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { setImmediate as turn, setTimeout as delay } from 'node:timers/promises'
import type { Connection, Stream } from '@libp2p/interface'
import { expect, test } from 'vitest'
import { isSecretRefused } from '../../../../discovery/shell/dial-outcome.ts'
import { isForeignPeer } from '../../../../discovery/shell/foreign-peer.ts'
import { muxerOf, ping } from '../../../../node/network/libp2p-internals/connection-fields.ts'
import { MAX_OPENS_AT_ONCE } from '../../../../node/network/libp2p-internals/open-guard.ts'
import { openAhead } from '../../../../node/network/libp2p-internals/select-ahead.ts'
import { delayInput, onInput } from '../../../../node/network/libp2p-internals/transport-input.ts'
import { CancelScope } from '../../../../node/scopes/cancel-scope.ts'
import { MAX_STREAMS_OPENING } from '../../../../rpc/caller/lane.ts'
import { openStream } from '../../../../rpc/caller/open-stream.ts'
import { eventually } from '../../../support/eventually.ts'
import { expectNothingLeft } from '../../../support/expect-nothing-left.ts'
import { failureOf } from '../../../support/failure-of.ts'
import { deadline } from '../../../support/headroom.ts'
import { startPair } from '../connections/support/host-pair.ts'

expectNothingLeft()

const ECHO = '/test/echo/1'
const HEADER = '\u0013/multistream/1.0.0\n'

const inTime = (): AbortSignal => AbortSignal.timeout(deadline(5_000))

/** Returns both ends of a connection to a peer that serves {@link ECHO}. */
async function connectToEcho({
  lower,
  higher,
}: Awaited<ReturnType<typeof startPair>>): Promise<[Connection, Connection]> {
  await higher.handle(ECHO, (stream) => stream.addEventListener('message', ({ data }) => stream.send(data)))
  const near = await lower.connect(higher.peerId, higher.addresses())
  await eventually('the peer has the connection', () => higher.isConnected(lower.peerId))
  return [near, higher.connectionsTo(lower.peerId)[0]!]
}

/** Opens streams ahead, and resets each at once. */
function openAndReset(connection: Connection, length: number): { opened: Stream[]; all: Promise<unknown> } {
  const opened: Stream[] = []
  const open = async (): Promise<void> => {
    const stream = await openStream(connection, ECHO, () => true, new CancelScope(), true)
    stream.abort(new Error('the call was cancelled'))
    opened.push(stream)
  }
  return { opened, all: Promise.all(Array.from({ length }, open)) }
}

test('a stream is used before the peer has read its proposal, and its user does not see the answer', async () => {
  await using pair = await startPair()
  const [near, far] = await connectToEcho(pair)
  const release = delayInput(far, Infinity)
  const stream = await openAhead(near, ECHO).stream
  stream.send(Buffer.from('early'))
  const reading = stream[Symbol.asyncIterator]().next()
  release()
  expect(Buffer.from((await reading).value!.subarray()).toString()).toBe('early')
})

test('a refusal aborts a stream that is in use', async () => {
  await using pair = await startPair()
  const [near] = await connectToEcho(pair)
  const opening = openAhead(near, '/test/unknown/1')
  await expect(Array.fromAsync(await opening.stream)).rejects.toThrow('/test/unknown/1')
  await opening.seen
})

test('streams that are reset before their answer do not flood a busy peer', async () => {
  await using pair = await startPair()
  const [near, far] = await connectToEcho(pair)
  const release = delayInput(far, Infinity)
  const { opened, all } = openAndReset(near, 2 * MAX_OPENS_AT_ONCE)
  await eventually('the slots are taken', () => opened.length >= MAX_STREAMS_OPENING)
  // A slot would be free again after one turn.
  for (let turns = 0; turns < 10; turns++) await turn()
  expect(opened).toHaveLength(MAX_STREAMS_OPENING)
  release()
  await all
  expect([near.status, far.status]).toEqual(['open', 'open'])
})

test('the answer to an earlier keep-alive ping frees no slot', async () => {
  await using pair = await startPair()
  const [near, far] = await connectToEcho(pair)
  await ping(near)
  await ping(far)
  const releaseAnswer = delayInput(near, Infinity)
  const arrived = new Promise<void>((resolve) => onInput(far, resolve))
  // Like yamux's keep-alive, this ping has a signal.
  const keepAlive = (muxerOf(near) as { ping(options: object): Promise<number> }).ping({ signal: inTime() })
  await arrived
  const releaseStreams = delayInput(far, Infinity)
  const { opened, all } = openAndReset(near, MAX_STREAMS_OPENING + 1)
  await eventually('the slots are taken', () => opened.length >= MAX_STREAMS_OPENING)
  releaseAnswer()
  await keepAlive
  for (let turns = 0; turns < 10; turns++) await turn()
  const count = opened.length
  releaseStreams()
  await all
  expect(count).toBe(MAX_STREAMS_OPENING)
})

test('openings that wait for a slot fail when their connection closes', async () => {
  await using pair = await startPair()
  const [near, far] = await connectToEcho(pair)
  delayInput(far, Infinity)
  const { opened, all } = openAndReset(near, MAX_STREAMS_OPENING + 1)
  await eventually('the slots are taken', () => opened.length === MAX_STREAMS_OPENING)
  near.abort(new Error('the link is gone'))
  await expect(all).rejects.toMatchObject({ name: 'ConnectionClosedError' })
})

test.each([
  ['a refusal', [`${HEADER}\u0003na\n`], true],
  ['a refusal in pieces', [HEADER.slice(0, 5), HEADER.slice(5), '\u0003na\n'], true],
  ['an acceptance', [`${HEADER}\u0013/greenroom/noise/1\n`], false],
  ["a web server's answer", ['HTTP/1.1 400 Bad Request\r\n\r\n'], false],
  ['nothing', [], false],
])('a dial that gets %s before a hang-up tells a foreign peer from another secret', async (_, pieces, isForeign) => {
  await using pair = await startPair()
  await using server = createServer({ noDelay: true }, (socket) => {
    const answer = async (): Promise<void> => {
      for (const piece of pieces) await delay(5, socket.write(piece))
      socket.end()
    }
    socket.on('error', () => socket.destroy()).once('data', () => void answer())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`
  const error = await failureOf(pair.lower.dialAddress(address, inTime()))
  expect([isForeignPeer(error), isSecretRefused(error)]).toEqual([isForeign, !isForeign])
})
