// Each test drives enough real traffic to exceed a limit, which takes seconds.
import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { MAX_STREAMS_PER_PEER } from '../../node/network/libp2p-node.ts'
import { MAX_ASSEMBLING_BYTES } from '../../rpc/streams/assembly-budget.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { type InProcessActor, type InProcessMesh, meshInProcess } from '../support/mesh-in-process.ts'
import { within } from '../support/within.ts'
import { ledger, note, order, resetLedger } from './fixtures/ledger.ts'
import { count as countItems, listeners } from './fixtures/listeners.ts'
import { randomSource } from './fixtures/random.ts'
import { count, countThenRaise, resetStage, stage, startedThenDone } from './fixtures/stage.ts'

let mesh: InProcessMesh
let a: InProcessActor
let b: InProcessActor

expectNothingLeft()
beforeEach(async () => {
  resetLedger()
  resetStage()
  mesh = await meshInProcess([ledger, listeners, stage])
  ;[a, b] = mesh.actors as [InProcessActor, InProcessActor]
})
afterEach(async () => await mesh[Symbol.asyncDispose]())

test('a new call never overtakes queued calls', async () => {
  const portal = a.portalTo(b)
  const random = randomSource(7)
  const outcomes: Promise<number>[] = []
  const call = (): void => void outcomes.push(portal.run(note, outcomes.length, random.int(3), random.bytes(30_000)))
  for (let i = 0; i < 400; i++) {
    for (let n = random.int(10); n >= 0; n--) call()
    // each result makes room and lets a newcomer in, in the same microtask and some later
    void outcomes.at(-1)!.then(call)
    if (random.chance(0.5)) await Promise.resolve()
    if (random.chance(0.2)) await delay(0)
  }
  for (let settled = -1; settled < outcomes.length;) {
    settled = outcomes.length
    await within('all calls', Promise.all(outcomes), 20_000)
  }
  expect(order).toEqual(outcomes.map((_outcome, i) => i))
})

test('an undisposed context frees its stream when its function returns', async () => {
  for (let i = 0; i < MAX_STREAMS_PER_PEER + 100; i++) {
    const context = await a.portalTo(b).openContext(startedThenDone)
    await context.result()
  }
})

test('a stream frees its slot however it ends', async () => {
  const portal = a.portalTo(b)
  for (let i = 0; i < MAX_STREAMS_PER_PEER + 100; i++) {
    const stream = portal.run(count, 2)
    if (i % 3 === 0) await stream.return()
    else if (i % 3 === 1) for await (const _ of stream) break
    else for await (const _ of stream);
  }
  await expect(Array.fromAsync(portal.run(countThenRaise, 1))).rejects.toThrow('after the items')
})

test('concurrent large items all arrive when together they exceed the assembly budget', async () => {
  const each = MAX_ASSEMBLING_BYTES / 5
  async function* large(): AsyncGenerator<Uint8Array> {
    yield await Promise.resolve(new Uint8Array(each))
  }
  const counts = Array.from({ length: 6 }, async () => await a.portalTo(b).run(countItems, large()))
  expect(await within('all of them', Promise.all(counts), 60_000)).toEqual(Array.from({ length: 6 }, () => [1]))
})
