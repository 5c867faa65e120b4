// Release 0.3.0 fires timers from the same store, but knows no notices, claims, retries or schedules.
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { groupMembers, run } from '../../index.ts'
import { openStore } from '../../durable/store/open-store.ts'
import type { TimerEntry } from '../../durable/store/store.ts'
import { DUE_BOUNDS, isParked, readTimer } from '../../durable/store/timer-status.ts'
import { eventually } from '../support/eventually.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { INSTALL_MS } from '../support/installed.ts'
import { type Program, startProgram } from '../support/program.ts'
import { releasedFixture } from '../support/released.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { type Extra, jobs, MESH, type Notes, plan, sendNotes, TICKS, where } from './fixtures/mixed-jobs.ts'

const folder = useRuntimeDir()
expectNothingLeft()

const FIXTURE = new URL('fixtures/mixed-jobs.ts', import.meta.url)
const STEP_MS = 15_000

type Age = 'old' | 'new'
type Start = (age: Age, ...extras: Extra[]) => Promise<Program>

const storeUrl = (): string => `sqlite:${join(folder.path, 'jobs.db')}`

/** Runs a test as a caller of this build, and then stops the members that it has started. */
async function inMesh(body: (start: Start) => Promise<void>): Promise<void> {
  const files = { old: await releasedFixture(FIXTURE, '0.3.0'), new: FIXTURE }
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

describe('beside a member of release 0.3.0', { timeout: INSTALL_MS }, () => {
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

  test('a watch at the old member shows the timers that the new one runs, although it takes no notices', async () => {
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

  test('the attempts of a timer end, although the old member overwrites their record', async () => {
    await inMesh(async (start) => {
      await start('old')
      const member = await start('new')
      await jobs.get(await keyAt('old')).run(plan, 'addedFailing')
      await member.waitForLine('is parked')
      expect(member.stdout).toEqual(['attempt 1', 'attempt 2'])
    })
  })

  test('parked work stays parked, while the old member fires other work of its key', async () => {
    await inMesh(async (start) => {
      const member = await start('new')
      await jobs.get('a').run(plan, 'failIfNew')
      await member.waitForLine('is parked')
      const parked = await storedTimers()
      expect(parked).toMatchObject([{ attempts: 1, due: DUE_BOUNDS.lastParked }])
      await start('old')
      await stop(member)
      await jobs.get('b').run(sendNotes, 'a', ['later'])
      expect(await finalNotes('a')).toEqual([['later', 'old']])
      expect(await storedTimers()).toEqual(parked)
    })
  })

  test('a schedule runs once for each time, whichever member owns its key', async () => {
    await inMesh(async (start) => {
      await start('old')
      const began = Date.now()
      await start('new', 'schedule')
      for (const key of TICKS) {
        const job = jobs.get(key)
        const owner = await job.run(where)
        const runs = async (): Promise<number> => (await job.read()).filter(([, member]) => member === owner).length
        await eventually(`${owner} has run ${key} three times`, async () => (await runs()) >= 3, STEP_MS)
        const notes = await job.read()
        expect(new Map(notes).size).toBe(notes.length)
        expect(notes.length).toBeLessThanOrEqual(Math.ceil((Date.now() - began) / 1_000))
      }
    })
  })

  test('read() works when only old members serve', async () => {
    await inMesh(async (start) => {
      await start('old')
      expect(await jobs.get('a').read()).toEqual([])
      await jobs.get('b').run(sendNotes, 'a', ['hello'])
      expect(await finalNotes('a')).toEqual([['hello', 'old']])
    })
  })

  test('the old member runs a timer whose claim a killed member has left, with the same callId', async () => {
    await inMesh(async (start) => {
      const member = await start('new')
      await start('old')
      const key = await keyAt('new')
      await jobs.get(key).run(plan, 'hangIfNew')
      const began = await member.waitForLine('began')
      expect((await storedTimers()).map(readTimer)).toMatchObject([{ type: 'running' }])
      member.kill()
      expect(await finalNotes(key)).toEqual([[began, 'old']])
    })
  })
})
