// The program in the recording of the debugger.
import { expose, failAfter, openNursery, run } from '../../index.ts'

const table: Record<string, number> = { tea: 3 }

function price(item: string, count: number): number {
  const each = table[item]
  if (each === undefined) throw new RangeError(`no price for ${item}`)
  return each * count
}

const shop = expose(import.meta, { price })

async function main(): Promise<void> {
  await openNursery(async (nursery) => {
    const miner = await nursery.startActor('miner', { modules: [shop] })
    console.log('two bars of gold cost', await failAfter(2_000, () => miner.run(price, 'gold', 2)))
    await miner.cancelActor()
  })
}

if (import.meta.main) await run(main, { name: 'director', debug: true })
