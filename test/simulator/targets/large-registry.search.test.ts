import { expect, test } from 'vitest'
import { step } from '../../../discovery/core/core.ts'
import { isArbiter } from '../../../discovery/core/election/election.ts'
import type { VerifiedRecord } from '../../../discovery/core/registry/fact.ts'
import { Members } from '../../../discovery/core/registry/members.ts'
import { createCore } from '../../../discovery/core/state/state.ts'
import { addressOf, signAs } from '../actor.ts'
import { epoch, Simulation } from '../simulation.ts'
import { isWhole, longId, timeUntil } from './mesh.ts'

test.each([
  [6, 5_000, 'more than one neighbour sends in a second'],
  [30, 200, 'many pages'],
])('a root that joins %i with %i actors each, %s, knows all within 10 s', (roots, children) => {
  const simulation = meshWithChildren(roots, children)
  simulation.startRoot(longId(roots))
  expect(timeUntil(simulation, () => isWhole(simulation, roots + 1, roots * children), 60_000)).toBeLessThan(10_000)
})

/** Roots that know each other from their start. Their children exist only as records. */
function meshWithChildren(roots: number, children: number): Simulation {
  const ids = Array.from({ length: roots }, (_, index) => longId(index))
  let initialRecords = [...recordsOf(ids, children)]
  const simulation = new Simulation({
    seed: 3,
    profile: 'lan',
    network: 'lan',
    seeds: 3,
    laws: [],
    wire: false,
    traced: false,
    core: { step, isArbiter, createCore: (options) => createCore({ ...options, members: membersOf(initialRecords) }) },
  })
  for (const id of ids) simulation.startRoot(id, { peers: [] })
  // A root that starts later knows nothing.
  initialRecords = []
  const hasSettled = (): boolean =>
    isWhole(simulation, roots, roots * children) && simulation.roots().every(({ core }) => core.arbiter !== null)
  timeUntil(simulation, hasSettled, 120_000)
  simulation.clock.runUntil(simulation.now + simulation.profile.linger)
  return simulation
}

function membersOf(records: readonly VerifiedRecord[]): Members {
  const members = new Members()
  for (const record of records) members.show(members.insert(record, 0))
  return members
}

/** The first record of each root and child. All start at the simulation's epoch. */
function* recordsOf(ids: readonly string[], children: number): Generator<VerifiedRecord> {
  const version = { inc: epoch, rev: 0, seq: 0, status: 'up' } as const
  for (const [index, root] of ids.entries()) {
    const tree = { root, edits: 0, profile: 'lan' } as const
    yield signAs(
      { ...tree, id: root, name: `name of ${root}`, parent: undefined, address: addressOf(root, index) },
      version,
    )
    for (let child = 0; child < children; child++) {
      const id = `${root.slice(0, -4)}${String(child).padStart(4, '.')}`
      yield signAs({ ...tree, id, name: `name of ${id}`, parent: root, address: addressOf(id, 0) }, version)
    }
  }
}
