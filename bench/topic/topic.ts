// Measures topics beside NATS over TLS. The same five processes are roots of one mesh and clients of one server.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { run, type Subscription, topic } from '../../index.ts'
import { type Command, type Reading, serve } from '../driver.ts'
import { ratePerSecond } from '../timing/load.ts'
import { median } from '../timing/statistics.ts'
import { connectNats, startNats } from './nats.ts'
import { kilobyte, MESH, type Price, price, sharedNow, SUBSCRIBERS } from './workload.ts'

type Kind = 'records' | 'bytes'

const isBrief = process.env['GREENROOM_BENCH_BRIEF'] !== undefined
/** V8 needs over 3,000 single messages before their time stops falling. */
const WARM_UP_MESSAGES = isBrief ? 10 : 5_000
/** A turn of the row of delays sends 100 messages a second, for two seconds. */
const TIMED_MESSAGES = isBrief ? 10 : 200
const TIMED_PERIOD_MS = 10
/** The NATS client writes only when its caller yields. */
const FLUSH_EVERY = 2_000
const WORKLOADS = {
  records: ['records', 50_000],
  bytes: ['bytes', 10_000],
  single: ['records', 1],
} as const

await using stack = new AsyncDisposableStack()
const directory = stack.adopt(mkdtempSync(join(tmpdir(), 'greenroom-bench-')), (path) =>
  rmSync(path, { recursive: true }),
)
Object.assign(process.env, { XDG_RUNTIME_DIR: directory, XDG_STATE_HOME: join(directory, 'state') })
const { port } = stack.use(await startNats(directory))
const nats = stack.adopt(await connectNats(directory, port), (client) => client.close())
const subscribers: ChildProcess[] = []
let isWarm = false
let answers: Subscription<unknown>
let onNatsAnswer = (): void => {}
nats.subscribe('done', { callback: () => onNatsAnswer() })
const failed = Promise.withResolvers<never>()
await run(
  async () => {
    answers = await topic('done').subscribe()
    await Promise.race([Promise.all(Array.from({ length: SUBSCRIBERS }, startSubscriber)), failed.promise])
    await serve(measure, failed.promise)
  },
  { mesh: MESH, profile: 'lan' },
)

async function startSubscriber(): Promise<void> {
  const child = fork(join(import.meta.dirname, 'subscriber.ts'), [directory, port])
  subscribers.push(child)
  const exited = once(child, 'exit').then(() => failed.reject(new Error('a subscriber has exited')))
  stack.defer(async () => {
    if (child.connected) child.disconnect()
    await exited
  })
  await once(child, 'message')
}

async function burstOnTopic(kind: Kind, count: number): Promise<void> {
  const channel = topic(kind)
  for (let left = count - 1; left >= 0; left--) await channel.publish(kind === 'bytes' ? kilobyte(left) : price(left))
  for (let i = 0; i < SUBSCRIBERS; i++) await answers.next()
}

async function burstOnNats(kind: Kind, count: number): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  let waiting = SUBSCRIBERS
  onNatsAnswer = () => {
    if (--waiting === 0) resolve()
  }
  for (let left = count - 1; left >= 0; left--) {
    nats.publish(kind, kind === 'bytes' ? kilobyte(left) : JSON.stringify(price(left)))
    if (left > 0 && left % FLUSH_EVERY === 0) await nats.flush()
  }
  await promise
}

async function measure(command: Command): Promise<Reading> {
  if (command.type !== 'topic') throw new Error(`topics do not measure '${command.type}'`)
  const { what, windowMs } = command
  if (what === 'single' || what === 'delay') await warmUp()
  return what === 'delay' ? await compareDelays() : await compareRates(what, windowMs)
}

async function warmUp(): Promise<void> {
  if (isWarm) return
  isWarm = true
  for (const burst of [burstOnNats, burstOnTopic]) for (let i = 0; i < WARM_UP_MESSAGES; i++) await burst('records', 1)
}

/** Messages per second that reach all subscribers. */
async function compareRates(what: keyof typeof WORKLOADS, windowMs: number): Promise<Reading> {
  const [kind, full] = WORKLOADS[what]
  const count = isBrief ? Math.min(full, 1_000) : full
  const rate = async (burst: typeof burstOnTopic): Promise<number> =>
    count * (await ratePerSecond(1, windowMs, () => burst(kind, count))).rate
  const rival = await rate(burstOnNats)
  const ours = await rate(burstOnTopic)
  return { ours, nats: rival, ratio: ours / rival }
}

async function compareDelays(): Promise<Reading> {
  const channel = topic<Price>('timed')
  const rival = await medianDelay((message) => nats.publish('timed', JSON.stringify(message)))
  const ours = await medianDelay((message) => channel.publish(message))
  return { ours, nats: rival, ratio: ours / rival }
}

/** Milliseconds from the call that publishes a record until a subscriber has it decoded. */
async function medianDelay(publish: (message: Price) => unknown): Promise<number> {
  const reports = subscribers.map(async (child) => (await once(child, 'message'))[0] as number[])
  for (let left = TIMED_MESSAGES - 1; left >= 0; left--)
    await Promise.all([publish({ ...price(left), at: sharedNow() }), delay(TIMED_PERIOD_MS)])
  return median((await Promise.all(reports)).flat())
}
