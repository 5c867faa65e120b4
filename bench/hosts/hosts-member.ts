// A root on its own host, driven by `bench/hosts/hosts.ts`. It serves echoes and makes calls on request.
import {
  currentActor,
  expose,
  failAfter,
  GreenroomError,
  openNursery,
  run,
  sleep,
  waitForActor,
  watchActors,
} from '../../index.ts'
import { ratePerSecond, roundTrips } from '../timing/load.ts'
import { monotonic } from '../mesh/messages.ts'
import { percentile } from '../timing/statistics.ts'
import { ARGUMENT, PIECE_BYTES } from '../subject.ts'

/** The root's options, passed as one JSON argument. */
export interface MemberPlan {
  readonly name: string
  readonly mesh: string
  readonly listen?: string
  readonly join: readonly string[]
  readonly profile: 'loopback' | 'lan'
  /** Child actors that run for the root's lifetime. */
  readonly actors?: readonly string[]
}

/** A request from the benchmark. The reply repeats the request's number. */
export type MemberTask =
  /** Calls an actor for `windowMs` with `inFlight` concurrent calls. */
  | { readonly calls: string; readonly inFlight: number; readonly windowMs: number }
  /** Reads a bulk stream from an actor for `windowMs`. */
  | { readonly bulk: string; readonly windowMs: number }
  /** Makes a call that never returns, and reports when it rejects. */
  | { readonly hang: string }
  /** Times a local or remote spawn, up to the first result. */
  | { readonly spawn: 'here' | { readonly on: string } }
  /** Reports when an actor leaves the registry. */
  | { readonly lost: string }

export type MemberReply = Readonly<Record<string, number>>

export function echo(value: unknown): unknown {
  return value
}
export async function hang(): Promise<void> {
  await sleep(3_600_000)
}
export async function* pieces(): AsyncGenerator<Uint8Array, never> {
  const piece = new Uint8Array(PIECE_BYTES)
  for (;;) yield piece
}
export const echoing = expose(import.meta, { echo, hang, pieces }, 'bench-hosts')

/** Milliseconds that an actor may take to be found. */
const FOUND_MS = 20_000

async function perform(task: MemberTask): Promise<MemberReply> {
  if ('lost' in task) {
    for await (const { type, actor } of watchActors()) if (type === 'down' && actor.name === task.lost) break
    return { at: monotonic() }
  }
  if ('spawn' in task) return { ms: await spawnOnce(task.spawn) }
  if ('bulk' in task) return { rate: await readBulk(task.bulk, task.windowMs) }
  const name = 'calls' in task ? task.calls : task.hang
  const portal = await failAfter(FOUND_MS, async () => await waitForActor(name))
  if ('hang' in task) {
    const died = await portal.run(hang).catch((error: unknown) => error)
    if (!(died instanceof GreenroomError && died.code === 'ACTOR_DIED')) throw died
    return { at: monotonic() }
  }
  const call = (): Promise<unknown> => portal.run(echo, ARGUMENT)
  await call()
  if (task.inFlight > 1) return { rate: (await ratePerSecond(task.inFlight, task.windowMs, call)).rate }
  const { rate, us } = await roundTrips(task.windowMs, call)
  return { rate, p50: percentile(us, 50) }
}

/** Returns MB/s. */
async function readBulk(name: string, windowMs: number): Promise<number> {
  const portal = await failAfter(FOUND_MS, async () => await waitForActor(name))
  const start = monotonic()
  let bytes = 0
  let ms = 0
  for await (const piece of portal.run(pieces)) {
    bytes += piece.byteLength
    ms = monotonic() - start
    if (ms >= windowMs) break
  }
  return bytes / ms / 1_000
}

async function spawnOnce(where: 'here' | { readonly on: string }): Promise<number> {
  return await openNursery(async (nursery) => {
    const at = monotonic()
    const portal = await nursery.startActor('spawned', { modules: [echoing], ...(where === 'here' ? {} : where) })
    await portal.run(echo, ARGUMENT)
    const ms = monotonic() - at
    nursery.cancel()
    return ms
  })
}

async function handle(actors: readonly string[]): Promise<void> {
  const over = Promise.withResolvers<void>()
  await openNursery(async (nursery) => {
    process.on('message', ({ number, task }: { number: number; task: MemberTask }) => {
      nursery.start(async () => {
        const reply = await perform(task)
        process.send?.({ number, reply })
      })
    })
    process.once('disconnect', () => over.resolve())
    for (const actor of actors) await nursery.startActor(actor, { modules: [echoing] })
    process.send?.({ addresses: currentActor().addresses })
    await over.promise
    process.removeAllListeners('message')
    nursery.cancel()
  })
}

if (import.meta.main) {
  const { name, mesh, listen, join, profile, actors = [] } = JSON.parse(process.argv[2] ?? '{}') as MemberPlan
  const addresses = listen === undefined ? {} : { listen: [listen] }
  await run(() => handle(actors), { name, mesh, ...addresses, join, profile, modules: [echoing], allowSpawn: true })
}
