import type { Stream } from '@libp2p/interface'
import { expect, test } from 'vitest'
import { EARLY_PROTOCOL, MAX_NEIGHBOUR_STREAMS, openEarly } from '../../../discovery/shell/neighbours.ts'
import { encode } from '../../../rpc/codec/codec.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { twoHosts } from '../../support/two-hosts.ts'
import { neighboursOf } from '../support/neighbours-of.ts'

expectNothingLeft()

function framed(message: unknown): Uint8Array {
  const body = encode(message)
  const frame = Buffer.alloc(4 + body.byteLength)
  frame.writeUInt32BE(body.byteLength)
  frame.set(body, 4)
  return frame
}

test('a peer with an early stream is a neighbour from its first message until it disconnects', async () => {
  await using hosts = await twoHosts()
  const { here, there } = hosts
  const { neighbours, heard } = neighboursOf(there)
  await neighbours.listen()
  const silent = (await openEarly(here, there.peerId, there.addresses()).stream)!
  const speaks = (await openEarly(here, there.peerId, there.addresses()).stream)!
  speaks.send(framed('hello'))
  await eventually('it is a neighbour', () => heard.includes('connected'))
  expect(heard).toEqual(['early', 'early', 'hello', 'connected'])
  await silent.close()
  await speaks.close()
  await eventually('it is gone', () => heard.includes('disconnected'))
  expect(heard.slice(2)).toEqual(['hello', 'connected', 'disconnected'])
})

test('a peer that is dropped for its first message never becomes a neighbour', async () => {
  await using hosts = await twoHosts()
  const { here, there } = hosts
  const { neighbours, heard } = neighboursOf(there, (peer) => there.drop(peer, new Error('it was rude'), 1_000))
  await neighbours.listen()
  const stream = (await openEarly(here, there.peerId, there.addresses()).stream)!
  stream.send(framed('rude'))
  await eventually('it is gone', () => !there.isConnected(here.peerId))
  expect(heard).toEqual(['early', 'rude'])
})

test(`early streams count towards a neighbour’s ${MAX_NEIGHBOUR_STREAMS} once they carry a message`, async () => {
  await using hosts = await twoHosts()
  const { here, there } = hosts
  const { neighbours, heard } = neighboursOf(there)
  await neighbours.listen()
  const connection = await here.connect(there.peerId, there.addresses())
  const streams: Stream[] = []
  for (let i = 0; i <= MAX_NEIGHBOUR_STREAMS; i++) streams.push(await connection.newStream(EARLY_PROTOCOL))
  for (const [i, stream] of streams.entries()) {
    stream.send(framed(`message ${i}`))
    if (i < MAX_NEIGHBOUR_STREAMS) await eventually('it was heard', () => heard.includes(`message ${i}`))
  }
  await eventually('the last one was refused', () => streams.at(-1)!.status !== 'open')
  expect(heard).not.toContain(`message ${MAX_NEIGHBOUR_STREAMS}`)
  expect(streams.slice(0, -1).map(({ status }) => status)).toEqual(streams.slice(0, -1).map(() => 'open'))
})
