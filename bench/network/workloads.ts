import { setTimeout as delay } from 'node:timers/promises'
import { ARGUMENT, PIECE_BYTES, type Subject } from '../subject.ts'
import { ratePerSecond } from '../timing/load.ts'
import { percentile } from '../timing/statistics.ts'
import { VALUES } from '../values.ts'
import type { Work } from './plan.ts'

export type Client = Pick<Subject, 'echo' | 'pull'> & {
  readonly pool?: (windowMs: number) => Promise<Outcome>
  /** Reads a stream of three items, and returns their number. */
  readonly three?: () => Promise<number>
}

/** `done` counts the calls or megabytes that the CPU time is divided by. */
export interface Outcome {
  readonly rate: number
  readonly done: number
  readonly p99?: number
}

/** Tests use a small value, to be quick. */
const VALUE_BYTES = process.env['GREENROOM_BENCH_BRIEF'] === '1' ? 1_000_000 : 48_000_000
const PIECE_MB = PIECE_BYTES / 1_000_000
/** Round trips that a stream runs before it is timed. */
const RAMP_TRIPS = 6
const CALL_EVERY_MS = 5

const RECORDS = Array.from({ length: 1_000 }, (_, id) => ({
  id,
  customer: `customer-${id}`,
  total: id * 1.25,
  paid: id % 3 === 0,
  tags: ['web', `region-${id % 7}`],
}))
const TEXTS = VALUES.texts()

/** What every server answers: that many bytes for a number, and otherwise the value itself. */
export function reply(value: unknown): unknown {
  return typeof value === 'number' ? Buffer.alloc(value, 1) : value
}

export async function perform(client: Client, work: Work, windowMs: number, roundTripMs: number): Promise<Outcome> {
  switch (work) {
    case 'call':
      return await ratePerSecond(1, windowMs / 2, () => client.echo(ARGUMENT))
    case 'calls':
      return await ratePerSecond(64, windowMs / 2, () => client.echo(ARGUMENT))
    case 'short':
    case 'shorts':
      return await ratePerSecond(work === 'short' ? 1 : 32, windowMs, async () => {
        if ((await client.three!()) !== 3) throw new Error('a stream has not had three items')
      })
    case 'records':
      return await ratePerSecond(8, windowMs / 2, () => client.echo(RECORDS))
    case 'texts':
      return await echoTexts(client, windowMs)
    case 'stream':
      return await streamDuring(client, roundTripMs, async () => await delay(windowMs))
    case 'pool':
      return await client.pool!(windowMs)
    case 'value': {
      const start = performance.now()
      const done = ((await client.echo(VALUE_BYTES)) as Uint8Array).byteLength / 1_000_000
      return { rate: (done * 1_000) / (performance.now() - start), done }
    }
    case 'beside': {
      const calls: Promise<number>[] = []
      const outcome = await streamDuring(client, roundTripMs, async () => {
        // Calls start on a schedule, so that a slow one does not hide those behind it.
        for (const end = performance.now() + 4 * windowMs; performance.now() < end; await delay(CALL_EVERY_MS)) {
          const start = performance.now()
          calls.push(client.echo(ARGUMENT).then(() => performance.now() - start))
        }
      })
      return { ...outcome, p99: percentile(await Promise.all(calls), 99) }
    }
  }
}

export async function echoTexts(client: Pick<Client, 'echo'>, windowMs: number): Promise<Outcome> {
  return await ratePerSecond(1, windowMs, () => client.echo(TEXTS))
}

/** Times a running stream from the start of `body` to the first piece after its end. */
async function streamDuring(client: Client, roundTripMs: number, body: () => Promise<void>): Promise<Outcome> {
  let pieces = 0
  let running = true
  let lastAt = 0
  const started = Promise.withResolvers<void>()
  const pulled = client.pull('pieces', () => {
    if (++pieces === 1) started.resolve()
    if (!running) lastAt = performance.now()
    return running
  })
  await Promise.race([started.promise, pulled])
  await delay(RAMP_TRIPS * roundTripMs)
  const [before, start] = [pieces, performance.now()]
  await body()
  running = false
  await pulled
  // Waits for the pieces that are still on the link, which would slow the next turn.
  await client.echo(ARGUMENT)
  return { rate: ((pieces - before) * PIECE_MB * 1_000) / (lastAt - start), done: pieces * PIECE_MB }
}
