// A context links two tasks.
import { expect, test } from 'vitest'
import { ActorDied, moveOnAfter, sleep } from '../../../index.ts'
import { gate, hold, running, work } from '../../nursery/fixtures/desk.ts'
import { begun, logged, useDeskMesh } from '../../nursery/support/desk-mesh.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'

expectNothingLeft()
const here = useDeskMesh()
const HUNG_UP = { cause: { message: 'the exchange hung up' } }
const hangUp = (): void => gate('seat').reject(new RangeError(HUNG_UP.cause.message))

test("run is cancelled when the function fails, and throws that once its body's calls have ended", async () => {
  await here.mesh.act(async () => {
    await using seat = await here.portal.openContext(hold, 'seat')
    void begun('w').then(hangUp)
    expect(await failureOf(seat.run(() => here.portal.run(work, 'w')))).toMatchObject(HUNG_UP)
    expect([...running]).toEqual([])
    expect(await failureOf(seat.run(() => expect.unreachable('the body has run')))).toMatchObject(HUNG_UP)
  })
  expect(here.lines).toEqual([])
})

test('run is cancelled when the actor dies, and aborts the signal of its body', async () => {
  await here.mesh.act(async () => {
    await using seat = await here.portal.openContext(hold, 'seat')
    const body = seat.run((signal) => new Promise((resolve) => signal.addEventListener('abort', resolve)))
    const [error] = await Promise.all([failureOf(body), here.clerk.die()])
    expect(error).toBeInstanceOf(ActorDied)
  })
})

test('run goes on when the function returns, and its own cancel leaves the context open', async () => {
  await here.mesh.act(async () => {
    await using seat = await here.portal.openContext(hold, 'seat')
    expect(await moveOnAfter(1, () => seat.run(() => sleep(Infinity)))).toMatchObject({ cancelled: true })
    expect(await moveOnAfter(1, () => seat.result())).toMatchObject({ cancelled: true })
    const value = await seat.run(async () => {
      gate('seat').resolve()
      await seat.result()
      await sleep(1)
      return 7
    })
    expect(value).toBe(7)
  })
})

test('a failure for which nobody waits is logged with the cure, and the disposal still throws it', async () => {
  const holding = here.mesh.act(async () => {
    await using _ = await here.portal.openContext(hold, 'seat')
    hangUp()
    await logged(here, /context of desk#hold in clerk has failed .*context\.run\(\).*the exchange hung up/)
  })
  expect(await failureOf(holding)).toMatchObject(HUNG_UP)
})

test('sends that meet the end of the function say so, also those that wait for room', async () => {
  await here.mesh.act(async () => {
    await using seat = await here.portal.openContext(hold, 'seat')
    const stream = seat.stream()
    const flood = async (): Promise<never> => {
      for (;;) await stream.send('x'.repeat(64 * 1024))
    }
    const flooding = failureOf(flood())
    await sleep(20)
    gate('seat').resolve()
    expect(await flooding).toMatchObject({ code: 'STREAM_CLOSED' })
    expect(await failureOf(stream.send('late'))).toMatchObject({ code: 'STREAM_CLOSED' })
  })
})
