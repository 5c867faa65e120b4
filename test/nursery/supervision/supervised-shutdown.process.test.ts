import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { joinMesh, type JoinedMesh, moveOnAfter, type Nursery, openNursery, RemoteActorError } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { isAlive } from '../../support/process-watcher.ts'
import { within } from '../../support/within.ts'
import { cleanUpSlowly, deaf, deafen, deafenAndCancel, identity, signOut, supervised } from '../fixtures/supervised.ts'
import { openPatientNursery } from '../support/patient-nursery.ts'

expectNothingLeft()

let mesh: JoinedMesh
let folder: string
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'greenroom-shutdown-'))
  mesh = await joinMesh({ name: 'root', logLevel: 'error' })
})
afterEach(async () => {
  await mesh.leave()
  rmSync(folder, { recursive: true })
})

const modules = [supervised]

test('ends supervised actors in the reverse order of their starts, each before the next one', async () => {
  const file = join(folder, 'log')
  await openPatientNursery(
    async (nursery) => {
      for (const [i, name] of ['a', 'b', 'c'].entries())
        await (await nursery.startActor(name, { modules })).run(signOut, file, i * 40)
      nursery.cancel()
    },
    { strategy: 'one-for-one' },
  )
  expect(readFileSync(file, 'utf8')).toBe('c\nb\na\n')
})

test.each([
  ['brutal', 0, ['SIGKILL']],
  ['timeout', 400, ['cancel', 'SIGTERM']],
] as const)('a blocked actor is killed according to its own graceMs: %s', async (_, graceMs, steps) => {
  let nursery: Nursery | undefined
  await openNursery(
    async (opened) => {
      nursery = opened
      const portal = await opened.startActor('deaf', { modules, graceMs })
      const { pid } = await portal.run(identity)
      portal.run(deaf, join(folder, 'deaf')).catch(() => {})
      await eventually('it is busy', () => existsSync(join(folder, 'deaf')))
      opened.cancel()
      await eventually('it is gone', () => !isAlive(pid))
    },
    { strategy: 'one-for-one', graceMs: 60_000 },
  )
  // a SIGKILL may follow where the operating system takes its time
  expect(nursery?.report.children[0]?.steps.map(({ step }) => step).slice(0, 2)).toEqual(steps)
})

test('a blocked actor is killed by its parent, whoever called cancelActor()', async () => {
  const late = { code: 'ACTOR_TOO_SLOW' }
  const restarted = openNursery(
    async (nursery) => {
      const portal = await nursery.startActor('phoenix', { modules })
      const { pid } = await portal.run(identity)
      await deafen(portal, join(folder, 'phoenix'))
      expect(await failureOf(portal.cancelActor())).toMatchObject(late)
      expect((await portal.run(identity)).pid).not.toBe(pid)
      nursery.cancel()
    },
    { strategy: 'one-for-one', graceMs: 100 },
  )
  let nursery: Nursery | undefined
  const ended = openNursery(
    async (opened) => {
      nursery = opened
      const impatient = await opened.startActor('given up', { modules })
      await opened.startActor('a sibling', { modules })
      // Its orderly exit must not race the short grace period.
      const asker = await opened.startActor('asker', { modules, graceMs: 2_000 })
      const asked = failureOf(asker.run(deafenAndCancel, 'a sibling', join(folder, 'sibling')))
      await deafen(impatient, join(folder, 'given up'))
      expect(await moveOnAfter(10, async () => await impatient.cancelActor())).toMatchObject({ cancelled: true })
      expect(await asked).toMatchObject({ cause: late })
      await asker.cancelActor()
    },
    { graceMs: 100 },
  )
  await within('both ends', Promise.all([restarted, ended]))
  const steps = nursery?.report.children.map((child) => child.steps.map(({ step }) => step).slice(0, 2))
  expect(steps).toEqual([['cancel', 'SIGTERM'], ['cancel', 'SIGTERM'], []])
})

test('an infinite shutdown time waits for a slow clean-up', async () => {
  const started = performance.now()
  await openNursery(
    async (nursery) => {
      const portal = await nursery.startActor('slow', { modules, graceMs: Number.POSITIVE_INFINITY })
      portal.run(cleanUpSlowly, 1_500, join(folder, 'up')).catch(() => {})
      await eventually('it is up', () => existsSync(join(folder, 'up')))
      await portal.run(signOut, join(folder, 'log'), 0)
      nursery.cancel()
    },
    { strategy: 'one-for-one', graceMs: 100 },
  )
  expect(performance.now() - started).toBeGreaterThan(1_500)
  expect(readFileSync(join(folder, 'log'), 'utf8')).toBe('slow\n')
})

test('an error from a slow clean-up arrives if the grace period is long enough', async () => {
  const error = await failureOf(
    openNursery(
      async (nursery) => {
        await nursery.runInActor('slow', cleanUpSlowly, 1_500, join(folder, 'up'), 'the clean-up failed')
        await eventually('it is up', () => existsSync(join(folder, 'up')))
        nursery.cancel()
      },
      { graceMs: 10_000 },
    ),
  )
  expect(error).toBeInstanceOf(RemoteActorError)
  expect((error as RemoteActorError).cause).toMatchObject({ message: 'the clean-up failed' })
})
