import { ActorDied, type NurseryReport, nurseryReports, type Portal, RemoteActorError, sleep } from '../../../index.ts'
import { failureOf } from '../../support/failure-of.ts'
import { failing, ready } from '../fixtures/failures.ts'
import { openPatientNursery } from './patient-nursery.ts'

export const modules = [failing]

/** The message of the original error, without the remote wrappers. */
export function messageOf(error: unknown): string {
  if (error instanceof RemoteActorError || error instanceof ActorDied) return messageOf(error.cause)
  return error instanceof RangeError ? error.message : String(error)
}

export function errorsOf(error: unknown): string[] {
  return error instanceof AggregateError ? error.errors.map(messageOf) : [messageOf(error)]
}

export const names = Array.from({ length: 25 }, (_, i) => `actor ${i}`)

/** Starts 25 actors, and calls them all at the same moment. */
export async function together(act: (portal: Portal<never>, i: number) => Promise<unknown>): Promise<{
  errors: string[]
  took: number
  report: NurseryReport | undefined
}> {
  let began = 0
  const error = await failureOf(
    openPatientNursery(async (nursery) => {
      const portals = await Promise.all(names.map((name) => nursery.startActor(name, { modules })))
      await Promise.all(portals.map((portal) => portal.run(ready)))
      began = performance.now()
      for (const [i, portal] of portals.entries()) nursery.start(() => act(portal, i))
      await sleep(600_000)
    }),
    60_000,
  )
  return { errors: errorsOf(error).toSorted(), took: performance.now() - began, report: nurseryReports(error)[0] }
}
