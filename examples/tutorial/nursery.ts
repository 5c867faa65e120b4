import { expose, openNursery, run, sleep } from 'greenroom'

export async function work(ms: number): Promise<void> {
  await sleep(ms)
  throw new Error(`gave up after ${ms} ms`)
}
expose(import.meta, { work })

if (import.meta.main)
  await run(() =>
    openNursery(async (nursery) => {
      await nursery.runInActor('slow', work, 3_600_000)
      await nursery.runInActor('quick', work, 100)
    }),
  ).catch((error: Error) => console.log(String(error.cause)))
