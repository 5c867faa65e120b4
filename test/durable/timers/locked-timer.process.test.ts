// PostgreSQL skips a locked timer in a swap. Another replica's outdated swap locks a timer, and changes nothing.
import { expect, onTestFinished, test, vi } from 'vitest'
import { startPostgres, whyNoPostgres } from '../../support/postgres.ts'
import { declareJobs, note, type Notes, serve, storeOf } from './support.ts'

function decline(): never {
  throw new Error('declined')
}

function refund(self: Notes): void {
  note(self, self.lastError)
}

test.skipIf(whyNoPostgres() !== undefined)(
  "an attempt's failure is recorded although its timer was locked",
  async () => {
    const postgres = await startPostgres()
    onTestFinished(async () => await postgres[Symbol.asyncDispose]())
    const jobs = declareJobs({ decline, refund }, { retries: { decline: { attempts: 1, otherwise: refund } } })
    const { replicas, inJob, untilNotes } = await serve(jobs, 1, postgres.url)
    const store = await storeOf(replicas[0]!)
    const swapTimers = store.swapTimers!.bind(store)
    const whileLocked: string[][] = []
    using _ = vi.spyOn(store, 'swapTimers').mockImplementation(async (swaps, mustSync) => {
      const recordsFailure = swaps.some(({ to }) => to.error.endsWith('declined') && to.attempts === 1)
      if (!recordsFailure || whileLocked.length === 3) return await swapTimers(swaps, mustSync)
      await using other = await postgres.connect()
      await other.query('begin; select from greenroom.timers for update')
      whileLocked.push(await swapTimers(swaps, mustSync))
      await other.query('rollback')
      return whileLocked.at(-1)!
    })

    await inJob('17', (self) => self.setTimer('charge', 0, decline))

    expect(await untilNotes('17', 1, 40_000)).toEqual(['Error: declined'])
    expect(whileLocked).toEqual([[], [], []])
  },
)
