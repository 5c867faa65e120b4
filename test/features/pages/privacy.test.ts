import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { fixedSeeds } from '../../support/seeds.ts'
import { diaries } from './fixtures/diaries.ts'
import { ID, KEYS, PrivacyModel, ROUTES, type Service, USERS } from './privacy-model.ts'
import { openService, userOf } from './support.ts'

const SEED = fixedSeeds(1)[0]!

const readers = fc.subarray([...USERS])
const request = fc.record({
  route: fc.constantFrom('write', 'write', ...ROUTES),
  user: fc.constantFrom(...USERS),
  key: fc.constantFrom(...KEYS),
  id: fc.constantFrom(ID, ID, undefined),
})
const admission = fc.record({ route: fc.constant('admit'), key: fc.constantFrom(...KEYS), readers })
const steps = fc.array(fc.oneof({ arbitrary: request, weight: 4 }, admission), { minLength: 15, maxLength: 40 })

let mesh: TestMesh, services: Service[], expectNothingLeft: () => Promise<void>

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh({ logLevel: 'silent' })
  const modules = [diaries]
  const north = await mesh.startActor('north', { modules })
  await mesh.startActor('south', { modules })
  const authenticate = (from: Parameters<typeof userOf>[0]) => ({ user: userOf(from)!, can: ['call diary#*'] })
  services = [await openService(mesh, { authenticate }), await openService(north, { authenticate })]
})
afterAll(async () => {
  for (const service of services) await service[Symbol.asyncDispose]()
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})

// Security: Read a key that `allow` refuses
// Security: Reuse another user's call id
test('a user receives no byte of a key that allow refuses, or of what view hides, by any route', async () => {
  let recorded = 0
  const property = fc.asyncProperty(fc.tuple(readers, readers), steps, async (firstReaders, plan) => {
    await using run = new PrivacyModel(mesh, services)
    await run.open(firstReaders)
    for (const step of plan) await (step.route === 'admit' ? run.admit(step.key, step.readers) : run.request(step))
    recorded += await run.check()
  })
  await fc.assert(property, { seed: SEED, numRuns: 8, endOnFailure: true })
  // The recordings do show what is allowed.
  expect(recorded).toBeGreaterThan(20)
})
