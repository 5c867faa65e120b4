// A replica of the last release shares timers, sends and watches with one of this build.
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { groupMembers, run, waitForActor } from '../../index.ts'
import { openStore } from '../../durable/store/open-store.ts'
import type { TimerEntry } from '../../durable/store/store.ts'
import { DUE_BOUNDS, isParked } from '../../durable/store/timer-status.ts'
import { readVitals } from '../../observe.ts'
import { readEntities } from '../../telemetry/read-entities.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { lastReleaseFixture } from '../support/last-release.ts'
import { type Program, startProgram } from '../support/program.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { type Extra, jobs, MESH, type Notes, plan, sendNotes, where } from './fixtures/mixed-jobs.ts'

const folder = useRuntimeDir()
expectNothingLeft()

const FIXTURE = new URL('fixtures/mixed-jobs.ts', import.meta.url)
const STEP_MS = 15_000

type Age = 'old' | 'new'
type Start = (age: Age, ...extras: Extra[]) => Promise<Program>

const storeUrl = (): string => `sqlite:${join(folder.path, 'jobs.db')}`

/** Runs a test as a caller of this build, and then stops the members that it has started. */
async function inMesh(body: (start: Start) => Promise<void>): Promise<void> {
  const files = { old: await lastReleaseFixture(FIXTURE), new: FIXTURE }
  const members: Program[] = []
  const start: Start = async (age, ...extras) => {
    const member = await startProgram(files[age], { args: [age, storeUrl(), ...extras], fromModules: age === 'old' })
    members.push(member)
    await eventually(`${age} serves`, () => groupMembers('entity:job').some(({ name }) => name === age), STEP_MS)
    return member
  }
  const main = async (): Promise<void> => {
    try {
      await body(start)
    } finally {
      await Promise.all(members.map(stop))
    }
  }
  await run(main, { ...MESH, logLevel: 'error' })
}

async function stop(member: Program): Promise<void> {
  member.kill('SIGTERM')
  await member.waitForExit()
}

async function keyAt(age: Age, prefix = 'key'): Promise<string> {
  for (let i = 0; i < 200; i++) if ((await jobs.get(`${prefix}${i}`).run(where)) === age) return `${prefix}${i}`
  throw new Error(`${age} serves no key`)
}

async function storedTimers(): Promise<TimerEntry[]> {
  await using store = await openStore(storeUrl())
  return await store.due(['job'], DUE_BOUNDS.lastParked)
}

/** The notes of a key, when only parked timers are left. */
async function finalNotes(key: string): Promise<Notes> {
  await eventually('all timers have ended', async () => (await storedTimers()).every(isParked), STEP_MS)
  return await jobs.get(key).read()
}

describe('beside a member of the last release', { timeout: INSTALL_MS }, () => {
  test('sends arrive once in both directions', async () => {
    await inMesh(async (start) => {
      await start('old')
      await start('new')
      const [atOld, atNew] = [await keyAt('old'), await keyAt('new')]
      const texts = Array.from({ length: 50 }, (_, i) => String(10 + i))
      await Promise.all([jobs.get(atOld).run(sendNotes, atNew, texts), jobs.get(atNew).run(sendNotes, atOld, texts)])
      for (const key of [atOld, atNew]) expect((await finalNotes(key)).map(([text]) => text).toSorted()).toEqual(texts)
    })
  })

  test('a watch at the old member shows the timers that the new one runs', async () => {
    await inMesh(async (start) => {
      await start('old')
      await start('new')
      const job = jobs.get(await keyAt('old'))
      await using states = job.watch()
      await states.next()
      await job.run(plan, 'added')
      await eventually('the note is shown', async () => (await states.next()).value!.length === 1, STEP_MS)
    })
  })

  test.each([
    ['migration', ['migration'], ['note', 'noteOnce']],
    ['function', [], ['added', 'addedOnce']],
  ] as const)(
    'the new member runs a timer whose %s the old one lacks, also with one attempt',
    async (_, extras, names) => {
      await inMesh(async (start) => {
        await start('old')
        await start('new', ...extras)
        for (const name of names) {
          const key = await keyAt('old', name)
          await jobs.get(key).run(plan, name)
          expect(await finalNotes(key)).toEqual([[name, 'new']])
        }
      })
    },
  )

  test("the old member's figures are read", async () => {
    await inMesh(async (start) => {
      await start('old')
      const [stats] = readEntities(await readVitals(await waitForActor('old')))
      expect(stats).toMatchObject({ kind: 'job', parkedTimers: 0, schedules: [{ name: 'yearly', overlaps: 0 }] })
    })
  })
})
