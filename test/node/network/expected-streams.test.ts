import type { Stream } from '@libp2p/interface'
import { expect, test } from 'vitest'
import { MAX_STREAMS_EXPECTED } from '../../../node/network/stream-handlers.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { twoHosts } from '../../support/two-hosts.ts'

const PROTOCOL = '/greenroom-test/expected/1'

expectNothingLeft()

test('streams of an expected protocol wait with their data until a handler is registered', async () => {
  await using hosts = await twoHosts()
  const { here, there } = hosts
  await there.expect(PROTOCOL)
  const connection = await here.connect(there.peerId, there.addresses())
  const heard: string[] = []
  const listen = (stream: Stream, peer: string): void => {
    expect(peer).toBe(here.peerId)
    stream.addEventListener('message', ({ data }) => heard.push(Buffer.from(data.subarray()).toString()))
  }
  const early = await connection.newStream(PROTOCOL)
  early.send(Buffer.from('early'))
  const signal = await connection.newStream(PROTOCOL)
  signal.send(Buffer.from('second'))
  await there.handle(PROTOCOL, listen)
  await eventually('both were heard', () => heard.length === 2)
  const late = await connection.newStream(PROTOCOL)
  late.send(Buffer.from('late'))
  await eventually('the late one was heard', () => heard.length === 3)
  expect(heard).toEqual(['early', 'second', 'late'])
})

test(`${MAX_STREAMS_EXPECTED} streams wait for a handler, and one more is refused`, async () => {
  await using hosts = await twoHosts()
  const { here, there } = hosts
  await there.expect(PROTOCOL)
  const connection = await here.connect(there.peerId, there.addresses())
  const waiting: Stream[] = []
  for (let i = 0; i < MAX_STREAMS_EXPECTED; i++) waiting.push(await connection.newStream(PROTOCOL))
  const refused = await connection.newStream(PROTOCOL)
  await eventually('the last one was refused', () => refused.status !== 'open')
  expect(waiting.map(({ status }) => status)).toEqual(waiting.map(() => 'open'))
  let taken = 0
  await there.handle(PROTOCOL, () => {
    taken += 1
  })
  expect(taken).toBe(MAX_STREAMS_EXPECTED)
})
