// No clean-up in another actor is left behind in silence.
import { describe, expect, test } from 'vitest'
import { type CallOptions, cancelScope, openPool, service } from '../../../index.ts'
import { type CleanUp, desk, gate, hold, rows, running, work } from '../../nursery/fixtures/desk.ts'
import { begun, logged, useDeskMesh } from '../../nursery/support/desk-mesh.ts'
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
