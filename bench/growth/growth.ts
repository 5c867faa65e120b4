// Prints how CPU time grows with the work: `node bench/growth/growth.ts [PREFIX...]`. Both ends of a call run in this
// process, so both count.
import { openTestMesh } from '../../testing/index.ts'
import { functions } from './functions.ts'
import { SERVER, WORKLOADS } from './workloads.ts'

const FACTOR = 10
/** Runs at the usual size: as many to warm up, and then to measure. */
const RUNS = 3

const prefixes = process.argv.slice(2)
const chosen = Object.entries(WORKLOADS).filter(
  ([id]) => prefixes.length === 0 || prefixes.some((prefix) => id.startsWith(prefix)),
)
if (chosen.length === 0) throw new Error(`no such row: choose from ${Object.keys(WORKLOADS).join(', ')}`)

await using mesh = await openTestMesh()
await mesh.startActor(SERVER, { modules: [functions], groups: [SERVER] })
print('row', 'usual n', 'µs each', `at ${FACTOR} n`, 'ratio')
for (const [id, [usual, run]] of chosen) {
  await microsecondsEach(usual, RUNS, run)
  const small = await microsecondsEach(usual, RUNS, run)
  const large = await microsecondsEach(FACTOR * usual, 1, run)
  print(id, String(usual), small.toFixed(1), large.toFixed(1), (large / small).toFixed(1))
}

async function microsecondsEach(n: number, times: number, run: (n: number) => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage()
  for (let i = 0; i < times; i++) await mesh.act(async () => await run(n))
  const { user, system } = process.cpuUsage(before)
  return (user + system) / (times * n)
}

function print(id: string, ...cells: string[]): void {
  console.log(id.padEnd(20) + cells.map((cell) => cell.padStart(10)).join(''))
}
