// The last release stores random programs, and is killed. This build must replay them with the same events, and finish them.
import { expect } from 'vitest'
import { run, type RunState, waitForActor } from '../../../index.ts'
import { type Rng, wholeBetween } from '../../simulator/rng.ts'
import { eventually } from '../../support/eventually.ts'
import type { Program } from '../../support/program.ts'
import { program, type ProgramEvent } from './fixtures/stored-programs.ts'
import { randomPart, WITH_RACES } from './random-programs.ts'
import { type Build, type Builds, LAST_BUILD, THIS_BUILD } from './released-builds.ts'
import { range } from './support.ts'

const FIXTURE = new URL('fixtures/stored-programs.ts', import.meta.url)
const PATIENCE_MS = 60_000

interface Tally {
  /** The runs that the release had finished, or had not, and that this build has ended. */
  finished: number
  interrupted: number
  /** The problems of the runs that only this build has made stuck. */
  refused: string[]
}

export async function replayStoredPrograms(
  { startFixture }: Builds,
  store: string,
  random: Rng,
  count: number,
): Promise<Tally> {
  const plans = range(count).map((at) => ({
    key: String(at),
    part: randomPart(random, WITH_RACES, 3),
    hangsAt: at % 2 === 0 ? 0 : wholeBetween(random, 1, 8),
  }))
  const start = async (name: string, build: Build): Promise<Program> => {
    const replica = await startFixture(name, build, store, FIXTURE)
    await replica.waitForLine('serving', 30_000)
    await waitForActor(name, { where: ({ groups }) => groups.some((group) => group.startsWith('entity:')) })
    return replica
  }
  const play = async (): Promise<Tally> => {
    await using old = await start('old', LAST_BUILD)
    const before = new Map<string, RunState>()
    for (const { key, part, hangsAt } of plans) await program.get(key).start(part, hangsAt)
    for (const { key } of plans) {
      const hangs = (): boolean => textsOf(old, key, 'hangs').length > 0
      before.set(key, await untilState(key, ({ status }) => status === 'waiting' || status === 'stuck' || hangs()))
    }
    old.kill('SIGKILL')
    await old.waitForExit()

    await using ours = await start('new', THIS_BUILD)
    const accepted = plans.filter(({ key }) => before.get(key)!.status !== 'stuck')
    const ends = new Map<string, RunState>()
    for (const { key } of accepted) await program.get(key).signal('go')
    for (const { key } of accepted)
      ends.set(key, await untilState(key, ({ status }) => status === 'done' || status === 'stuck'))
    ours.kill('SIGTERM')
    await ours.waitForExit(30_000)

    const tally: Tally = { finished: 0, interrupted: 0, refused: [] }
    for (const plan of accepted) {
      const { problem } = ends.get(plan.key)!
      const isFinished = before.get(plan.key)!.status === 'waiting'
      expectSameEvents(old, ours, plan.key, { isFinished, isRefused: problem !== undefined }, JSON.stringify(plan))
      if (problem === undefined) tally[isFinished ? 'finished' : 'interrupted'] += 1
      else tally.refused.push(problem)
    }
    return tally
  }
  return await run(play, { mesh: 'programs' })
}

function expectSameEvents(
  old: Program,
  ours: Program,
  key: string,
  { isFinished, isRefused }: { isFinished: boolean; isRefused: boolean },
  plan: string,
): void {
  const [stored, replayed] = [textsOf(old, key, 'sees'), textsOf(ours, key, 'sees')]
  const shared = isRefused ? Math.min(stored.length, replayed.length) : stored.length
  const work = textsOf(ours, key, 'does')
  const facts = {
    seen: isFinished && !isRefused ? replayed : replayed.slice(0, shared),
    swapped: replayed.filter((text) => text.includes('=') && new Set(text.split('=')).size > 1),
    repeated: work.filter((place) => isFinished || stored.includes(`${place}=${place}`)),
  }
  expect(facts, `the program ${plan}`).toEqual({ seen: stored.slice(0, shared), swapped: [], repeated: [] })
}

/** The texts of a run's events since its function has last begun. */
function textsOf({ stdout }: Program, key: string, type: ProgramEvent['type']): string[] {
  const lines = stdout.filter((line) => line.startsWith(`{"key":"${key}"`))
  const events = lines.map((line) => JSON.parse(line) as ProgramEvent)
  const since = events.slice(events.findLastIndex((event) => event.type === 'begins'))
  return since.filter((event) => event.type === type).map(({ text }) => text)
}

async function untilState(key: string, matches: (state: RunState) => boolean): Promise<RunState> {
  const read = async (): Promise<RunState> => {
    const state = await program.get(key).read()
    if (!matches(state)) throw new Error(`it is ${JSON.stringify(state)}`)
    return state
  }
  return await eventually(`the run ${key} rests`, read, PATIENCE_MS)
}
