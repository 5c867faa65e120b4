import { expect, test } from 'vitest'
import { failAfter, findActors, getArbiter, joinMesh, sleep } from '../../../index.ts'
import { discovery, type DiscoveryEvent } from '../../../observe.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { crew } from '../fixtures/crew.ts'
import { startCrew } from './support/crews.ts'

useRuntimeDir()
expectNothingLeft()

test('events report links, actors, deaths and their accusers, and a snapshot shows the mesh', async () => {
  await using mesh = await joinMesh({ mesh: 'test', name: 'port', modules: [crew] })
  await failAfter(deadline(5_000), getArbiter)
  const seen: DiscoveryEvent[] = []
  const watching = failAfter(deadline(20_000), async () => {
    for await (const event of discovery.events()) {
      seen.push(event)
      if (event.type === 'down' && event.actor.name === 'ship') break
    }
  })
  await sleep(1)
  const ship = await startCrew('ship', 2)
  const { id } = ship
  await eventually('both hands are known', () => findActors('hand').length === 2)
  const { members, arbiter, self, links, counts, election, counters } = discovery.snapshot()
  expect(self).toMatchObject({ name: 'port', id: mesh.actor.id, parent: null, joined: true })
  expect(arbiter).toMatchObject({ name: 'port', id: mesh.actor.id, self: true, incarnation: self.incarnation })
  expect(members.map(({ name }) => name)).toEqual(['port', 'ship', 'hand', 'hand'])
  expect(members.filter(({ root }) => root === id).map(({ version }) => version)).toEqual(['7.1', '7.1', '7.1'])
  expect(members.filter(({ linked }) => linked).map((member) => member.id)).toEqual([id])
  expect(links).toEqual([{ name: 'ship', id }])
  expect(election).toMatchObject({ mode: 'elastic', role: 'arbiter', committee: [mesh.actor.id] })
  expect(counters['refusedMessages']).toBe(0)
  expect(counts).toMatchObject({ actors: 4, roots: 2, links: 1 })
  ship.kill('SIGKILL')
  await watching
  const of = (type: DiscoveryEvent['type']): DiscoveryEvent[] => seen.filter((event) => event.type === type)
  expect(of('linkUp')).toMatchObject([{ peer: { id } }])
  expect(of('linkDown')).toMatchObject([{ peer: { name: 'ship', id } }])
  expect(of('up')).toMatchObject([
    { actor: { name: 'ship', tags: ['captain'] } },
    { actor: { name: 'hand' } },
    { actor: { name: 'hand' } },
  ])
  const port = { name: 'port', id: mesh.actor.id }
  expect(of('down')).toMatchObject([{ actor: { name: 'ship', id }, why: 'dead', by: port }])
  for (const { at } of seen) expect(Math.abs(Date.now() - at)).toBeLessThan(deadline(30_000))
  await ship.waitForExit()
})
