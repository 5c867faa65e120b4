// An actor has no mailbox: its calls interleave unless it queues them. To balance load, limit the calls in flight.
import { expose, openNursery, type Portal, run, sleep } from 'greenroom'

let visits = 0

/** Has a race: other calls run during the sleep. */
export async function visit(): Promise<number> {
  const before = visits
  await sleep(50)
  visits = before + 1
  return visits
}

let last: Promise<unknown> = Promise.resolve()

/** Avoids the race: each call waits for the previous one. */
export function visitInTurn(): Promise<number> {
  const mine = last.then(visit)
  last = mine.catch(() => {})
  return mine
}

export async function work(ms: number): Promise<void> {
  await sleep(ms)
}
const museum = expose(import.meta, { visit, visitInTurn, work })

/** Keeps two jobs in flight on a worker until none is left, so a slow worker gets fewer. */
async function share(worker: Portal, jobs: Iterable<number>): Promise<void> {
  const keepBusy = async (): Promise<void> => {
    for (const ms of jobs) await worker.run(work, ms)
  }
  await Promise.all([keepBusy(), keepBusy()])
}

if (import.meta.main) {
  await run(() =>
    openNursery(async (nursery) => {
      const donny = await nursery.startActor('donny', { modules: [museum] })
      const gretchen = await nursery.startActor('gretchen', { modules: [museum] })
      console.log('interleaved:', ...(await Promise.all([1, 2, 3].map(() => donny.run(visit)))))
      console.log('in turn:', ...(await Promise.all([1, 2, 3].map(() => donny.run(visitInTurn)))))

      // A background call: the nursery waits for it and receives any error.
      nursery.start(() => gretchen.run(visit))

      const jobs = Array.from({ length: 20 }, () => 20).values()
      await Promise.all([share(donny, jobs), share(gretchen, jobs)])
      console.log('the jobs are done')
      nursery.cancel()
    }),
  )
}
