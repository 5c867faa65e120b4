import { createInterface } from 'node:readline'
import { openPool, run } from 'greenroom'
import { classifier, load, predict } from './model.ts'

async function* inputLines(): AsyncGenerator<string> {
  yield* createInterface({ input: process.stdin })
}

await run(async () => {
  const workers = { name: 'classifier', modules: [classifier], setup: load, on: { where: {} } }
  await openPool(workers, async (pool) => {
    for await (const outcome of pool.mapSettled(predict, inputLines(), { retry: 'idempotent', timeoutMs: 60_000 })) {
      if (outcome.status === 'fulfilled') {
        console.log(`${outcome.value}\t${outcome.input}`)
      } else {
        console.error(`line ${outcome.index + 1} has failed: ${String(outcome.reason)}`)
        process.exitCode = 1
      }
    }
  })
})
