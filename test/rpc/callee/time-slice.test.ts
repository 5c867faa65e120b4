import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { CALL, CANCEL, FAILURE, LANE_PROTOCOL, RESULT } from '../../../rpc/wire/protocol.ts'
import { MAX_TASKS_PER_PEER } from '../../../rpc/callee/served-lane.ts'
import { MAX_TURN_MS } from '../../../rpc/callee/time-slice.ts'
import { eventually } from '../../support/eventually.ts'
import { type InProcessActor, type InProcessMesh, meshInProcess } from '../../support/mesh-in-process.ts'
import { Answers } from '../fixtures/answers.ts'
import { add, events, resetStage, stage } from '../fixtures/stage.ts'

let mesh: InProcessMesh
let a: InProcessActor
let b: InProcessActor

beforeAll(async () => {
  mesh = await meshInProcess([stage])
  ;[a, b] = mesh.actors as [InProcessActor, InProcessActor]
})
afterAll(async () => await mesh[Symbol.asyncDispose]())
beforeEach(() => resetStage())

async function laneOfAnother(): Promise<Answers> {
  const network = await mesh.rawHost()
  const connection = await network.connect(b.id, b.target.addresses)
  return await Answers.open(connection.newStream(LANE_PROTOCOL))
}

/** Calls that take long, one after the other, as one piece of bytes. */
function burst(functionId: string, count: number, padding = ''): unknown[][] {
  return Array.from({ length: count }, (_, i) => [
    CALL,
    i,
    functionId,
    [`call ${i}`, MAX_TURN_MS / 2, padding],
    0,
    'value',
  ])
}

// Security: Monopolise the CPU with calls
test.each(['stage#compute', 'stage#computeLater'])(
  'a burst of %s calls from one peer does not block another peer’s call',
  async (functionId) => {
    const many = await laneOfAnother()
    await a.portalTo(b).run(add, 1, 1)
    many.say(...burst(functionId, 100))
    await eventually('they run', () => events.length > 0)
    expect(await a.portalTo(b).run(add, 1, 2)).toBe(3)
    expect(events.length).toBeLessThan(100)
    await eventually('they have run', () => many.frames.length === 100)
    expect(many.frames).toEqual(Array.from({ length: 100 }, (_, i) => [RESULT, i, `call ${i}`]))
  },
)

test('new calls start after those already queued', async () => {
  const many = await laneOfAnother()
  many.say(...burst('stage#compute', 60, 'x'.repeat(100_000)))
  await eventually('they have run', () => many.frames.length === 60)
  expect(many.frames).toEqual(Array.from({ length: 60 }, (_, i) => [RESULT, i, `call ${i}`]))
})

test('a queued call that is cancelled never starts', async () => {
  const many = await laneOfAnother()
  many.say(...burst('stage#compute', 60), [CANCEL, 59, 'the test', 'it is not needed'])
  await eventually('they have run', () => many.frames.length === 60)
  expect(events).toHaveLength(59)
  expect(events).not.toContain('call 59')
  expect(many.frames.at(-1)).toMatchObject([
    FAILURE,
    59,
    { thrown: { error: { message: expect.any(String) } } },
    null,
    true,
  ])
})

test('queued calls count towards MAX_TASKS_PER_PEER, and the excess is refused at once', async () => {
  const many = await laneOfAnother()
  many.say(...burst('stage#compute', 100), ...nothings(MAX_TASKS_PER_PEER))
  await eventually('all are answered', () => many.frames.length === MAX_TASKS_PER_PEER + 100)
  const refused = many.frames.filter(([type]) => type === FAILURE)
  expect(refused.length).toBeGreaterThan(0)
  for (const [, , failure] of refused)
    expect(failure).toMatchObject({ thrown: { error: { props: { limit: 'MAX_TASKS_PER_PEER' } } } })
})

function nothings(count: number): unknown[][] {
  return Array.from({ length: count }, (_, i) => [CALL, 1_000 + i, 'stage#nothing', [], 0, 'value'])
}
