// Compares this build with the last release. They take many short turns, because a shared machine's speed changes by the second.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { lastReleaseFixture } from '../../test/support/last-release.ts'

const TURNS = process.env['GREENROOM_BENCH_BRIEF'] === undefined ? 61 : 1
/** Two processes of one build can differ by more than 3% for their whole life. */
const PAIRS = 7

/** Runs {@link compareBuilds} with several new pairs, and prints the median, the least and the most for each load. */
export async function printComparison(...args: Parameters<typeof compareBuilds>): Promise<void> {
  const [, loads] = args
  const pairs = await Array.fromAsync({ length: PAIRS }, async () => await compareBuilds(...args))
  for (const load of loads) {
    const ratios = pairs.map((pair) => pair[load]!).toSorted((a, b) => a - b)
    const [least, median, most] = [0, (PAIRS - 1) / 2, PAIRS - 1].map((at) => ratios[at]!.toFixed(3))
    console.log(`${load.padEnd(14)}${median} (${least} to ${most})`)
  }
}

/**
 * Returns for each load this build's speed over that of the last release.
 *
 * @param program answers the name of a load with the milliseconds that it took
 * @param newArguments returns the program's arguments, once for each build
 */
export async function compareBuilds(
  program: URL,
  loads: readonly string[],
  newArguments = async (): Promise<string[]> => [],
): Promise<Record<string, number>> {
  const releasedProgram = await lastReleaseFixture(program)
  const options = { execArgv: [], env: { ...process.env, NODE_OPTIONS: '' } }
  const released = fork(releasedProgram, await newArguments(), options)
  const ours = fork(program, await newArguments(), options)
  const exits = [released, ours].map(async (build) => await once(build, 'exit'))
  try {
    const comparing = Array.fromAsync(loads, async (load) => [load, await medianRatio(released, ours, load)] as const)
    const lost = Promise.race(exits).then(() => Promise.reject(new Error('a build has ended during its turns')))
    return Object.fromEntries(await Promise.race([comparing, lost]))
  } finally {
    released.kill()
    ours.kill()
    await Promise.all(exits)
  }
}

async function medianRatio(released: ChildProcess, ours: ChildProcess, load: string): Promise<number> {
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
