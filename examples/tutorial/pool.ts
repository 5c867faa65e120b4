import { openPool, run } from 'greenroom'
import { count, words } from './words.ts'

await run(() =>
  openPool({ modules: [words] }, async (pool) => {
    for await (const total of pool.map(count, ['to be', 'or not to be'])) console.log(`${total} words`)
  }),
)
