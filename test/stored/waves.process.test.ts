import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import type { WorkflowRun } from '../../index.ts'
import { openTestMesh } from '../../testing/index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'
import { deadline } from '../support/headroom.ts'
import { useRuntimeDir } from '../support/runtime-dir.ts'
import { PLOTS, programs, type Trace, traces, waves } from './fixtures/waves.ts'
import { recordingPath, releasesSince } from './support/recordings.ts'
import { loadSqlite } from './support/use-stores.ts'

type Results = Record<keyof typeof PLOTS, string>

const folder = useRuntimeDir()
expectNothingLeft()

/** A killed replica keeps its runs for up to 30 s. */
const patiently = { timeout: deadline(45_000), interval: 100 }

const TODAY: Results = {
  failure: 'fallback,b',
  shield: 'a,b,c',
  shields: 'inner=inner,outer=outer',
  race: 'quick',
  all: 'quick,slow',
}

/** The results of the releases that had another order. */
const STORED: Record<string, Partial<Results>> = {
  '0.6.0': { shields: 'outer=outer,inner=inner', race: 'slow', all: 'slow,quick' },
  '0.7.0': { all: 'slow,quick' },
}

test.for(releasesSince('0.6.0'))(
  'the overlapping steps of %s replay in the order of that release, and new ones run in the order of this build',
  async (release) => {
    const read = (name: string): string => gunzipSync(readFileSync(recordingPath(release, name))).toString()
    const store = loadSqlite(join(folder.path, 'store.db'), read('waves.sql.gz'))
    const stored = JSON.parse(read('waves-traces.json.gz')) as Record<string, Trace>
    traces.clear()
    await using mesh = await openTestMesh({ store, modules: [programs, waves], replay: false, logLevel: 'error' })
    await mesh.act(async () => {
      for (const plot of Object.keys(PLOTS))
        for (const again of [true, false]) await waves.get(plot).signal('again', again)
      for (const [plot, result] of Object.entries({ ...TODAY, ...STORED[release] }))
        expect(await waves.get(plot).result()).toEqual([result, TODAY[plot as keyof Results]])
      for (const key of Object.keys(stored)) await programs.get(key).signal('go')
      for (const key of Object.keys(stored)) await untilDone(programs.get(key))
    })

    expect(Object.keys(stored).length).toBeGreaterThan(100)
    for (const [key, trace] of Object.entries(stored)) expectSameEvents(key, trace, traces.get(key)!)
  },
)

function expectSameEvents(key: string, stored: Trace, replayed: Trace): void {
  const facts = {
    seen: stored.hangs ? replayed.seen.slice(0, stored.seen.length) : replayed.seen,
    swapped: replayed.seen.filter((text) => text.includes('=') && new Set(text.split('=')).size > 1),
    repeated: replayed.worked.filter((place) => !stored.hangs || stored.seen.includes(`${place}=${place}`)),
  }
  expect(facts, `the program ${key}`).toEqual({ seen: stored.seen, swapped: [], repeated: [] })
}

async function untilDone(one: WorkflowRun): Promise<void> {
  await expect
    .poll(() => one.read(), { ...patiently, message: `the program ${one.key}` })
    .toMatchObject({ status: 'done' })
}
