// One of the demo's three programs. It joins the named mesh and starts actors on request.
//   node examples/premiere/house.ts NAME MESH NEIGHBOUR...
import { once } from 'node:events'
import {
  currentSignal,
  expose,
  failAfter,
  findActors,
  getArbiter,
  type Nursery,
  openNursery,
  run,
  watchArbiter,
} from 'greenroom'
import { cast } from './cast.ts'

/** Sent to the parent process once this program has joined. */
export interface HouseReport {
  readonly found: readonly string[]
  readonly arbiter: string
}

export interface Reign {
  readonly name: string
  readonly term: number
}

let stage: Nursery | undefined

/** Starts an actor as a child process of this program. */
export async function hire(name: string): Promise<void> {
  await stage?.startActor(name, { modules: [cast] })
}

/** Waits until an arbiter is elected in a term after `term`. */
export async function arbiterAfter(term: number): Promise<Reign> {
  for await (const { actor, term: now } of watchArbiter())
    if (actor !== undefined && now > term) return { name: actor.name, term: now }
  throw new Error('watchArbiter() ended')
}

export const house = expose(import.meta, { hire, arbiterAfter })

/** Reports the programs found, then runs until the parent process disconnects or dies. */
async function open(neighbours: readonly string[]): Promise<void> {
  const { portal } = await failAfter(5_000, getArbiter)
  const found = neighbours.filter((name) => findActors(name).length > 0)
  process.send?.({ found, arbiter: portal.name } satisfies HouseReport)
  await openNursery(async (nursery) => {
    stage = nursery
    if (process.connected) await once(process, 'disconnect', { signal: currentSignal() })
    nursery.cancel()
  })
}

if (import.meta.main) {
  const [name, mesh, ...neighbours] = process.argv.slice(2)
  if (name === undefined || mesh === undefined) throw new Error('usage: house.ts NAME MESH NEIGHBOUR...')
  await run(() => open(neighbours), { name, mesh, modules: [house, cast] })
}
