// When a block and its `using` both throw, every report names both errors, the cause first.
import { expect, test } from 'vitest'
import { toJson } from '../../../cli/kit/output/value.ts'
import { currentActor, RemoteActorError } from '../../../index.ts'
import { describeCauses, describeError } from '../../../node/errors/errors.ts'
import { decodeFailure, encodeFailure } from '../../../rpc/codec/error-codec.ts'
import { hideErrors } from '../../../rpc/codec/hide-errors.ts'
import { logged, useDeskMesh } from '../../nursery/support/desk-mesh.ts'
import { eventually } from '../../support/eventually.ts'
import { failureOf } from '../../support/failure-of.ts'
import { bills, charge, checkout, payments, place } from './fixtures/card-payments.ts'

const BOTH = /the card was declined[^]*the connection is closed already/
const SHOP = { name: 'shop', id: 'shop' }
const here = useDeskMesh()

const failedCharge = (connections?: number): Promise<unknown> => failureOf(Promise.try(charge, connections))

test('a description names both errors, and the causes of the first', async () => {
  const error = await failedCharge()
  expect(describeError(error) + describeCauses(error)).toBe(
    'SuppressedError: Error: the card was declined; then TypeError: the connection is closed already ' +
      '(An error was suppressed during disposal); caused by RangeError: over the limit',
  )
})

test('a description stays short after many failed disposals, and ends in a cycle', async () => {
  const many = describeError(await failedCharge(5_000))
  expect(many).toMatch(BOTH)
  expect(many.length).toBeLessThan(300)
  const cycle = new SuppressedError('second', undefined)
  cycle.suppressed = cycle
  expect(describeError(cycle)).toBe('SuppressedError: second')
})

test.each([1, 100])("a caller's error names both, after %i failed disposals", async (connections) => {
  const { portal } = await here.mesh.startActor('till', { modules: [payments] })
  expect(((await failureOf(portal.run(charge, connections))) as Error).message).toMatch(BOTH)
})

test('an error that is too large to be sent whole keeps its cause', async () => {
  const sent = encodeFailure(await failedCharge(), SHOP, false, 'brief')
  expect(decodeFailure(sent).message).toContain('the card was declined')
})

test('the log has the stacks of both', async () => {
  const error = await failedCharge()
  await here.mesh.act(() => currentActor().log.warn('it has failed', error))
  await logged(here, /declined\s+at .*charge[^]*closed already\s+at .*(close|dispose)/)
})

test("a timer's stored error names both", async () => {
  await here.mesh.startActor('till', { modules: [bills] })
  await here.mesh.act(async () => {
    await bills.get('17').run(place)
    expect(await eventually('it has given up', () => bills.get('17').read())).toMatch(BOTH)
  })
})

test("a step's retry and its run's failure name both", async () => {
  await here.mesh.startActor('till', { modules: [checkout] })
  await here.mesh.act(async () => {
    await checkout.get('17').start()
    expect(describeError(await failureOf(checkout.get('17').result()))).toMatch(BOTH)
  })
  await logged(here, new RegExp(`tried again.*${BOTH.source}`))
})

test("the command's JSON has both", async () => {
  expect(JSON.stringify(toJson(await failedCharge()))).toMatch(BOTH)
})

test('a part that is hidden from users is also hidden in the errors that describe it', () => {
  const secret = Object.assign(new Error(`${'x'.repeat(1_000)} row of ada`), { syscall: 'read' })
  const both = new SuppressedError(new Error('closed'), secret)
  for (const thrown of [both, new RemoteActorError(SHOP, ['shop'], both, '')]) {
    const sent = encodeFailure(hideErrors(thrown)!.shown, SHOP, false)
    expect(JSON.stringify(sent)).not.toMatch(/xxx|ada/)
  }
})
