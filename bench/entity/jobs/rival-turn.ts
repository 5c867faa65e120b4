// Gives one rival one load, and prints the reading: node bench/entity/jobs/rival-turn.ts together boss
import { type LoadName, LOADS } from './loads.ts'
import { type RivalName, RIVALS } from './rival-queues.ts'

const [load, rival] = process.argv.slice(2) as [LoadName, RivalName]
await using stack = new AsyncDisposableStack()
// The signal alone would leave the server running.
process.once('SIGTERM', () => void stack.disposeAsync().finally(() => process.exit(1)))
const queue = await RIVALS[rival](stack)
console.log(JSON.stringify(await LOADS[load](queue)))
