// Compares this build with release 0.5.0. They take many short turns, because a shared machine's speed changes by the second.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import type { Postgres } from '../../test/support/postgres.ts'
import { releasedFixture } from '../../test/support/released.ts'
import type { Reading } from '../driver.ts'
import type { Load } from './build-loads.ts'

const PROGRAM = new URL('build-loads.ts', import.meta.url)
const LOADS: readonly Load[] = ['replay', 'turn', 'many', 'children', 'jobs', 'oneKey', 'manyKeys']
const TURNS = process.env['GREENROOM_BENCH_BRIEF'] === undefined ? 61 : 1

/** Returns for each load this build's speed over that of the release. */
export async function compareBuilds(postgres: Postgres): Promise<Reading> {
  const releasedProgram = await releasedFixture(PROGRAM, '0.5.0')
  const options = { execArgv: [], env: { ...process.env, NODE_OPTIONS: '' } }
  const released = fork(releasedProgram, [await postgres.newDatabase()], options)
  const ours = fork(PROGRAM, [await postgres.newDatabase()], options)
  const exits = [released, ours].map(async (build) => await once(build, 'exit'))
  try {
    const comparing = Array.fromAsync(LOADS, async (load) => [load, await medianRatio(released, ours, load)] as const)
    const lost = Promise.race(exits).then(() => Promise.reject(new Error('a build has ended during its turns')))
    return Object.fromEntries(await Promise.race([comparing, lost]))
  } finally {
    released.kill()
    ours.kill()
    await Promise.all(exits)
  }
}

async function medianRatio(released: ChildProcess, ours: ChildProcess, load: Load): Promise<number> {
  const ratios: number[] = []
  for (let turn = 0; turn < TURNS; turn++) {
    const ms = new Map<ChildProcess, number>()
    for (const build of turn % 2 === 0 ? [released, ours] : [ours, released]) {
      build.send(load)
      ms.set(build, (await once(build, 'message'))[0] as number)
    }
    ratios.push(ms.get(released)! / ms.get(ours)!)
  }
  return ratios.toSorted((a, b) => a - b)[(TURNS - 1) / 2]!
}
