import { expect, test } from 'vitest'
import type { Network } from '../../../node/network/network.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { twoHosts } from '../../support/two-hosts.ts'
import { neighboursOf } from '../support/neighbours-of.ts'

expectNothingLeft()

test('neighbours that dialled simultaneously move to one connection without losing a message or disconnecting', async () => {
  await using hosts = await twoHosts()
  const ends = [hosts.here, hosts.there].map((network) => ({ network, ...neighboursOf(network) }))
  const [one, other] = ends as [(typeof ends)[0], (typeof ends)[0]]
  for (const { neighbours } of ends) await neighbours.listen()
  const open = async (from: typeof one, to: Network): Promise<void> =>
    await from.neighbours.open(to.peerId, to.addresses(), 5_000)
  await Promise.all([open(one, other.network), open(other, one.network)])
  const sent: string[] = []
  await eventually('there are two', () => ends.every(({ network }) => network.connections().length === 2))
  await eventually('one is left', async () => {
    for (let more = 0; more < 20; more++) {
      sent.push(`message ${sent.length}`)
      one.neighbours.send(other.network.peerId, sent.at(-1))
      other.neighbours.send(one.network.peerId, sent.at(-1))
      await new Promise(setImmediate)
    }
    return ends.every(({ network }) => network.connections().length === 1)
  })
  const messagesOf = (heard: readonly string[]): string[] => heard.filter((text) => text.startsWith('message'))
  await eventually('all is heard', () => ends.every(({ heard }) => messagesOf(heard).length === sent.length))
  for (const { heard } of ends) {
    expect(new Set(messagesOf(heard))).toEqual(new Set(sent))
    expect(heard).not.toContain('disconnected')
  }
})
