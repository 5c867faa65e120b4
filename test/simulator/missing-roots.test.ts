import { expect, test } from 'vitest'
import { missingRoots } from '../../discovery/core/leases/missing-roots.ts'
import { profiles } from '../../discovery/records/profile.ts'
import type { SimulatedActor } from './actor.ts'
import { Callers } from './replicas/callers.ts'
import { hintOf } from './replicas/play.ts'

const { hiddenTtl, tombstoneTtl } = profiles.loopback

/** One of three roots, after it was cut off from the others. */
function cutOffRoot() {
  const world = new Callers({ seed: 1, replicas: 3 })
  const [root] = [world.startRoot(), world.startRoot(), world.startRoot()]
  world.wait(10_000)
  world.move([root], 1)
  world.wait(30_000)
  const missing = () => missingRoots(root.core, root.localTime(world.simulation.now))
  const startBeside = (): SimulatedActor => {
    const other = world.startRoot({ peers: [hintOf(root)] }, 1)
    world.wait(2_000)
    return other
  }
  return { world, missing, startBeside }
}

test('jobs that come and go on the smaller side do not end its doubt', () => {
  const { world, missing, startBeside } = cutOffRoot()
  for (let jobs = 0; jobs < 3; jobs++) {
    const job = startBeside()
    expect(missing()).toContain('2 of the 3')
    world.simulation.give(job, { type: 'leave' })
    world.wait(2_000)
  }
  expect(missing()).toContain('2 of the 3')
})

test.each([
  ['a root that stays has replaced a lost one', true, hiddenTtl],
  ['the lost roots are no longer expected', false, tombstoneTtl],
])('the doubt ends when %s', (_, isReplaced, ms) => {
  const { world, missing, startBeside } = cutOffRoot()
  if (isReplaced) startBeside()
  world.wait(1.02 * ms)
  expect(missing()).toBeUndefined()
})
