import { expect, test } from 'vitest'
import { joinMesh, type Nursery, type NurseryOptions, observeMesh, openNursery, run } from '../../../index.ts'
import { explainActor, verifyHistory } from '../../../observe.ts'
import { greenroom } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { startProgram } from '../../support/program.ts'
import { useRuntimeDir } from '../../support/runtime-dir.ts'
import { crash, keepChild, pid, price, shop } from './fixtures/shop.ts'
import { readAll, untilRecorded } from './support.ts'

useRuntimeDir()
expectNothingLeft()

const SHOP = { modules: [shop] }

async function inNursery(body: (nursery: Nursery) => Promise<unknown>, options?: NurseryOptions): Promise<void> {
  await run(() => openNursery(body, options), { history: true })
}

test('why follows a cancel through three processes to the error, after the program has ended', async () => {
  const program = inNursery(async (nursery) => {
    await nursery.runInActor('opera', keepChild, 'chorus')
    await untilRecorded({ types: ['child is up'] })
    await nursery.runInActor('miner', price, 'gold')
  })
  await expect(program).rejects.toThrow('no price for gold')

  const cause = { type: 'error', subject: { name: 'miner' }, why: 'RangeError: no price for gold' }
  for (const name of ['chorus', 'opera', 'miner', 'root'])
    expect(await explainActor(name)).toMatchObject({ actor: { name }, state: 'ended', complete: true, cause })
  const { entries } = await readAll({ types: ['ended'] })
  expect(Object.fromEntries(entries.map(({ subject, what }) => [subject?.name, what]))).toEqual({
    chorus: 'cancelled',
    opera: 'cancelled',
    miner: 'failed',
    root: 'stopped',
  })
  const { stdout } = await greenroom('why', 'chorus')
  expect(stdout).toMatch(/first cause: miner \(\w+\) raised an error: RangeError: no price for gold \(shop\.ts:5\)$/)
  const end = (await explainActor('chorus')).actor.id.slice(-4)
  for (const given of [end, `…${end}`, `chorus (${end})`]) expect((await greenroom('why', given)).stdout).toBe(stdout)
  for (const given of [end.slice(1), `miner (${end})`]) expect((await greenroom('why', given)).code).toBe(4)
  expect((await greenroom('history', '--actor', end)).stdout).toContain('started chorus')
  expect(await verifyHistory()).toMatchObject({ ok: true, logs: [{ entries: (await readAll()).entries.length }] })
})

test('a sibling that is restarted with a crashed actor has the crash as its cause', async () => {
  await inNursery(
    async (nursery) => {
      const [first, second] = await Promise.all([nursery.startActor('first', SHOP), nursery.startActor('second')])
      const { id } = second
      expect(await explainActor('second')).toMatchObject({ state: 'running', chain: [] })
      await first.run(crash)
      await eventually('the sibling is back', () => second.id !== id)
      const cause = { type: 'error', subject: { name: 'first' }, why: 'RangeError: no price for tin' }
      expect(await explainActor('second')).toMatchObject({ actor: { id }, cause })
      expect((await readAll({ types: ['restarting'] })).entries).toHaveLength(2)
      nursery.cancel()
    },
    { strategy: 'one-for-all' },
  )
  expect((await explainActor('second')).cause).toMatchObject({ type: 'cancel', why: 'root: nursery.cancel()' })
})

test("an operator's kill explains the actor and its orphan", async () => {
  const program = inNursery(async (nursery) => {
    const { id } = await nursery.runInActor('opera', keepChild, 'chorus')
    await untilRecorded({ types: ['child is up'] })
    await using mesh = await observeMesh()
    await mesh.kill(
      (await mesh.members()).find((member) => member.id === id)!,
      { reason: 'it is stuck' },
    )
  })
  await expect(program).rejects.toThrow('it is stuck')
  for (const name of ['opera', 'chorus', 'root'])
    expect((await explainActor(name)).cause).toMatchObject({ type: 'act', act: 'kill', why: 'it is stuck' })
})

test.each(['SIGKILL', 'SIGTERM'])('a %s from outside is the cause for the whole nursery', async (signal) => {
  const program = inNursery(async (nursery) => {
    await nursery.startActor('sibling', { startMethod: 'thread' })
    process.kill(await (await nursery.startActor('victim', SHOP)).run(pid), signal)
  })
  await expect(program).rejects.toThrow(signal)
  expect((await explainActor('sibling')).cause).toMatchObject({
    subject: { name: 'victim' },
    why: expect.stringContaining(signal),
  })
})

test('a failed start and a finished one-shot are explained', async () => {
  await inNursery(async (nursery) => {
    await expect(openNursery((inner) => inner.startActor('slow'), { bootTimeoutMs: 1 })).rejects.toThrow('not ready')
    await nursery.runInActor('quick', pid)
  })
  expect((await explainActor('slow')).cause?.why).toContain('not ready within 1 ms')
  expect((await explainActor('quick')).chain[0]).toMatchObject({ type: 'ended', what: 'done' })
})

test.each([
  [
    'SIGINT',
    { complete: true, cause: { subject: { name: 'owner' }, why: 'the operating system: SIGINT was received' } },
  ],
  ['an uncaught error', { complete: true, cause: { type: 'error', why: 'RangeError: no price for lead' } }],
  ['SIGKILL', { complete: false, cause: { type: 'stopping', subject: { name: 'clerk' } } }],
] as const)('a child is explained after %s has ended its root', async (how, expected) => {
  const program = await startProgram(new URL('fixtures/program.ts', import.meta.url))
  await program.waitForLine('ready')
  if (how === 'an uncaught error') program.type('now')
  else program.kill(how)
  await program.waitForExit()
  expect(await explainActor('clerk')).toMatchObject(expected)
  expect((await explainActor('owner')).state).toBe(how === 'SIGKILL' ? 'unknown' : 'ended')
  expect((await greenroom('why', 'clerk')).stdout).toMatch(expected.complete ? /first cause/ : /no entry of owner \(/)
})

test('why suggests no crash for a root without a history that has announced its leaving', async () => {
  await using _alpha = await joinMesh({ mesh: 'studio', name: 'alpha', history: true })
  const program = await startProgram(new URL('fixtures/visitor.ts', import.meta.url))
  await untilRecorded({ types: ['up'], actors: ['visitor'] })
  program.type('now')
  await program.waitForExit()
  await untilRecorded({ types: ['down'] })
  const { stdout } = await greenroom('why', 'visitor', '--mesh', 'studio')
  expect(stdout).toMatch(/^visitor \(\w+\) has ended:\n.* has left\nvisitor \(\w+\) left in an orderly way/)
  expect(stdout).not.toContain('killed')
})
