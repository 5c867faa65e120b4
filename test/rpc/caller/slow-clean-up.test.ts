// No clean-up in another actor is left behind in silence.
import { describe, expect, test } from 'vitest'
import { type CallOptions, cancelScope, merge, openPool, service } from '../../../index.ts'
import { book, type CleanUp, desk, gate, hold, rows, running, seats, work } from '../../nursery/fixtures/desk.ts'
import { begun, logged, useDeskMesh } from '../../nursery/support/desk-mesh.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'

expectNothingLeft()
const here = useDeskMesh()

async function cancelled(call: () => Promise<unknown>): Promise<void> {
  await cancelScope(async (scope) => {
    void begun('w').then(() => scope.cancel())
    await call()
  })
}

async function breakOutOf(stream: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of stream) break
}

const ways: [string, (options: CallOptions, cleanUp: CleanUp) => Promise<void>][] = [
  ['a cancel', (options, how) => cancelled(() => here.portal.with(options).run(work, 'w', how))],
  ['a cancel of a service', (options, how) => cancelled(() => service('desks', options).run(work, 'w', how))],
  ['a break', (options, how) => breakOutOf(here.portal.with(options).run(rows, 'w', how))],
  ['a break from a service', (options, how) => breakOutOf(service('desks', options).run(rows, 'w', how))],
]

describe.each(ways)('%s', (_, stop) => {
  test('names the call and the cure when graceMs is over, and logs a late error', async () => {
    await here.mesh.act(() => stop({ graceMs: 10 }, 'failing'))
    expect([...running]).toEqual(['w'])
    expect(here.lines).toEqual([expect.stringMatching(/call of desk#\w+ in clerk .* after 10 ms.*with\({ graceMs }\)/)])
    gate('w clean-up').resolve()
    await logged(here, /after its caller had gone on: .*w could not commit/)
  })

  test('gives no warning with a graceMs of 0, but logs a late error', async () => {
    await here.mesh.act(() => stop({ graceMs: 0 }, 'failing'))
    expect(here.lines).toEqual([])
    gate('w clean-up').resolve()
    await logged(here, /after its caller had gone on: .*w could not commit/)
  })
})

test('a disposal waits a second by default, and longer with graceMs', async () => {
  const leave = async (label: string, options: CallOptions): Promise<void> => {
    await using _ = await here.portal.with(options).openContext(hold, label, 'slow')
  }
  const patient = here.mesh.act(() => leave('patient', { graceMs: Infinity }))
  await begun('patient')
  await here.mesh.act(() => leave('default', {}))
  gate('patient clean-up').resolve()
  await patient
  expect([...running]).toEqual(['default'])
  expect(here.lines).toEqual([expect.stringMatching(/desk#hold in clerk .* after 1000 ms/)])
  gate('default clean-up').resolve()
})

test('an operator waits for the graceMs of its source, beyond a second', async () => {
  void begun('w').then(() => setTimeout(gate('w clean-up').resolve, 1_300))
  await here.mesh.act(() => breakOutOf(merge(here.portal.with({ graceMs: Infinity }).run(rows, 'w', 'slow'))))
  expect([...running, ...here.lines]).toEqual([])
})

test("an entity's slow clean-up is named, and its replica logs the error", async () => {
  await here.mesh.act(() => cancelled(() => seats.get('7A').with({ graceMs: 10 }).run(book, 'w', 'failing')))
  expect(here.lines).toEqual([expect.stringMatching(/call of desk-seat#book in clerk .* after 10 ms/)])
  gate('w clean-up').resolve()
  await logged(here, /desk-seat#book has failed after its cancel: .*w could not commit/)
})

test.each(['after some time', 'at a cancel'])(
  'the failure of a stream that nobody reads is logged %s',
  async (when) => {
    await here.mesh.act(() =>
      cancelScope(async (scope) => {
        await here.portal.run(rows, 'w').next()
        gate('w').reject(new RangeError('the cursor is gone'))
        await eventually('it has failed', () => running.size === 0)
        await here.portal.ping()
        if (when === 'at a cancel') scope.cancel()
      }),
    )
    expect(here.lines).toHaveLength(when === 'at a cancel' ? 1 : 0)
    await logged(
      here,
      /stream of desk#rows in clerk has failed, and nobody is reading it: .*the cursor is gone/,
      15_000,
    )
  },
)

test("a task's graceMs replaces that of its pool", async () => {
  await here.mesh.act(() =>
    openPool({ modules: [desk], size: 1, graceMs: 1 }, async (pool) => {
      void begun('w').then(() => setTimeout(gate('w clean-up').resolve, 100))
      await cancelled(() => pool.with({ graceMs: Infinity }).run(work, 'w', 'slow'))
      expect([...running]).toEqual([])
      expect(here.lines).toEqual([])
    }),
  )
})

test('the error of a clean-up is not logged if the cancelled block throws it', async () => {
  gate('w clean-up').resolve()
  const failing = here.mesh.act(() => cancelled(() => here.portal.run(work, 'w', 'failing')))
  expect(await failureOf(failing)).toMatchObject({ cause: { message: 'w could not commit' } })
  expect(here.lines).toEqual([])
})

test('the error of a clean-up is logged if the body of the loop has thrown another', async () => {
  gate('w clean-up').resolve()
  const failing = here.mesh.act(async () => {
    for await (const _ of here.portal.run(rows, 'w', 'failing')) throw new SyntaxError('a bad row')
  })
  expect(await failureOf(failing)).toBeInstanceOf(SyntaxError)
  expect(here.lines).toEqual([expect.stringContaining('w could not commit')])
})

test('an actor logs the error of a clean-up whose caller has died', async () => {
  const caller = await here.mesh.startActor('caller')
  const call = caller.act(async () => await service('desks').run(work, 'w', 'failing')).catch(() => {})
  await begun('w')
  await caller.die()
  await call
  gate('w clean-up').resolve()
  await logged(here, /clerk .*desk#work has failed after its caller had gone: .*w could not commit/)
})
