import { expect, test } from 'vitest'
import { type DiscoveryHistory, mergeEvents } from '../../../features/observer/follow-mesh.ts'

/** What a root remembers, as words and when it learnt of them. */
function newsOf(name: string, told: Readonly<Record<string, number>>): DiscoveryHistory {
  const items = Object.entries(told).map(
    ([type, at]) => ({ discovery: { type, at } }) as unknown as DiscoveryHistory['items'][0],
  )
  return { from: { name, id: name, addresses: [] }, items }
}

function told(...news: DiscoveryHistory[]): string[] {
  return [...mergeEvents(news)].map(([item, { name }]) =>
    'discovery' in item ? `${name}: ${item.discovery.type} ${item.discovery.at}` : '',
  )
}

test('past events come from the oldest root, and from the next root after its join if the oldest was declared dead', () => {
  const late = newsOf('late', { up: 10, joined: 20, arbiter: 90, accused: 91 })
  const well = newsOf('well', { joined: 30, down: 50, arbiter: 51 })
  const young = newsOf('young', { joined: 60 })
  expect(told(well, young)).toEqual(['well: joined 30', 'well: down 50', 'well: arbiter 51'])
  expect(told(late, well, young)).toEqual([
    'late: up 10',
    'late: joined 20',
    'well: joined 30',
    'well: down 50',
    'well: arbiter 51',
  ])
  expect(told(late)).toEqual(['late: up 10', 'late: joined 20', 'late: arbiter 90', 'late: accused 91'])
  expect(told()).toEqual([])
})
