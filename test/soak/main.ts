// npm run soak [-- --seed N] [--short] [--actors N]
import { parseArgs } from 'node:util'
import { whyNoNetwork } from '../hosts/support/network.ts'
import { FULL, SHORT } from './plan.ts'
import { soak } from './soak.ts'

const { values } = parseArgs({
  options: { seed: { type: 'string', default: '1' }, short: { type: 'boolean' }, actors: { type: 'string' } },
})
const size = values.short === true ? SHORT : FULL
const { seed, actors = String(size.actors) } = values
const invalid = [seed, actors].find((text) => !/^\d+$/.test(text))
const obstacle = invalid === undefined ? whyNoNetwork() : `--seed and --actors take whole numbers, got '${invalid}'`
if (obstacle !== undefined) {
  console.error(`The soak cannot run: ${obstacle}`)
  process.exit(2)
}
// The exit handler of the network removes its namespaces.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))

console.log(`Soak with seed ${seed}: packing and installing`)
const { counts, failures } = await soak({ ...size, actors: Number(actors) }, Number(seed), console.log)
console.log(failures.length === 0 ? 'PASSED' : `FAILED with ${failures.length} failures`, counts)
process.exitCode = failures.length === 0 ? 0 : 1
