import { expect, test } from 'vitest'
import { compareFences } from '../../discovery/core/state/token.ts'
import { fixedSeeds } from '../support/seeds.ts'
import { describeScenes } from './describe-scenes.ts'
import { oneHolder } from './laws/claim-laws.ts'
import { Scene } from './scene.ts'

describeScenes(fixedSeeds(1))

const RESET_AFTER_MS = 20_000

test('with resetAfterMs, both sides of a split work, and one holder is left when they meet', () => {
  const scene = new Scene(3, { seed: 1, resetAfterMs: RESET_AFTER_MS, laws: [] })
  scene.passNameTo(scene.arbiter)
  const mend = scene.isolate([scene.others(scene.arbiter)[0]!])
  expect(scene.until(() => scene.contenders.workers.length === 2)).toBeGreaterThan(RESET_AFTER_MS)
  mend()
  scene.wait(30_000)
  expect([scene.arbiters.length, scene.contenders.workers.length]).toEqual([1, 1])
})

test('of two hosts, the crash of the arbiter stops the work until it returns', () => {
  const scene = new Scene(2, { seed: 1 })
  const { arbiter } = scene
  scene.simulation.crash(arbiter)
  scene.wait(120_000)
  expect(scene.contenders.workers).toEqual([])
  scene.restart(arbiter)
  expect(scene.until(() => scene.contenders.workers.length === 1)).toBeLessThan(25_000)
})

test('a first host that has lost its files yields to the mesh that it meets during its wait', () => {
  const scene = new Scene(3, { seed: 1, joining: 'host', laws: [() => [oneHolder()]] })
  const first = scene.simulation.get('r0')!
  const mend = scene.isolate([first])
  scene.wait(20_000)
  const { arbiter, holder } = scene
  const again = scene.restart(first, { losesFiles: true })
  scene.until(() => scene.simulation.isArbiter(again))
  mend()
  scene.simulation.give(again, {
    type: 'peers',
    peers: [{ peerId: arbiter.id, addrs: [arbiter.address], eager: true }],
  })
  scene.wait(30_000)
  expect(scene.arbiters).toHaveLength(1)
  expect(scene.contenders.workers.map(({ id }) => id)).toEqual([holder.id])
  expect(again.core.election.roll?.seats).toHaveLength(3)
})

test('if it meets that mesh only afterwards, one holder is left, and later tokens are above both', () => {
  const scene = new Scene(3, { seed: 1, joining: 'host', laws: [] })
  const fences = () => scene.contenders.workers.map(({ core }) => [...core.claims.own.values()][0]!.fence!)
  const first = scene.simulation.get('r0')!
  const mend = scene.isolate([first])
  const again = scene.restart(first, { losesFiles: true })
  scene.until(() => fences().length === 2)
  const before = fences()
  mend()
  scene.wait(40_000)
  scene.passNameTo(scene.others(again, scene.holder)[0]!)
  expect(fences()).toHaveLength(1)
  expect(before.map((fence) => Math.sign(compareFences(fences()[0]!, fence)))).toEqual([1, 1])
})

test('a successor that stops during its election still passes the claims on', () => {
  const scene = new Scene(3, { seed: 1, joining: 'machine' })
  const { simulation } = scene
  simulation.give(scene.arbiter, { type: 'leave' })
  const candidate = () => simulation.roots().find(({ core }) => core.election.candidacy?.phase === 'standing')
  scene.until(() => candidate() !== undefined, 0.1)
  simulation.give(candidate()!, { type: 'leave' })
  scene.wait(1_000)
  expect(scene.arbiter.core.claims.table?.openAt).toBeLessThan(scene.arbiter.localTime(simulation.now))
})

test('the next arbiter gets the claims before it is released, since it may be elected at once', () => {
  const scene = new Scene(2, { seed: 1 })
  const received: string[] = []
  scene.simulation.watchers.add({
    onStep: ({ input }) => {
      if (input.type === 'message') received.push(input.message.type)
    },
  })
  scene.simulation.give(scene.arbiter, { type: 'leave' })
  scene.wait(1_000)
  expect(received.filter((type) => type === 'books' || type === 'release')).toEqual(['books', 'release'])
})
