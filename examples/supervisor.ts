// A supervisor restarts a worker that dies on every third job. The same portal reaches the restarted worker.
import { ActorDied, expose, openNursery, run } from 'greenroom'

let done = 0

export function work(job: number): string {
  done += 1
  if (done === 3) process.kill(process.pid, 'SIGKILL')
  return `job ${job} is done`
}
const workshop = expose(import.meta, { work })

if (import.meta.main) {
  await run(
    () =>
      openNursery(
        async (nursery) => {
          const worker = await nursery.startActor('worker', { modules: [workshop], restart: 'permanent' })
          for (let job = 1; job <= 7; job++) {
            try {
              console.log(await worker.run(work, job))
            } catch (error) {
              if (!(error instanceof ActorDied)) throw error
              console.log(`job ${job} is lost`)
            }
          }
          console.log(`restarts: ${nursery.report.children[0]?.restartCount}`)
          nursery.cancel()
        },
        { strategy: 'one-for-one', maxRestarts: 3, withinMs: 5_000 },
      ),
    { logLevel: 'error' },
  )
}
