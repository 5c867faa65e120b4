import { answer } from './timing/instruments.ts'
import {
  ARGUMENT,
  type Echoer,
  type HostsEvent,
  type Kind,
  type Lifetime,
  type MeshEvent,
  PIECE_BYTES,
  type Subject,
} from './subject.ts'
import { ratePerSecond, roundTrips } from './timing/load.ts'
import { Meter } from './timing/meter.ts'
import { percentile } from './timing/statistics.ts'
import { type ValueName, VALUES } from './values.ts'

/** A measurement request to the calling process of a pair. */
export type Command =
  | { readonly type: 'calls'; readonly inFlight: number; readonly windowMs: number }
  | { readonly type: 'pull'; readonly kind: Kind; readonly windowMs: number }
  | { readonly type: 'beside'; readonly windowMs: number }
  | { readonly type: 'allocation'; readonly inFlight: number; readonly windowMs: number }
  | { readonly type: 'cpu'; readonly value?: ValueName; readonly windowMs: number }
  | { readonly type: 'cold' }
  | { readonly type: 'spawn' }
  | { readonly type: 'lifetime'; readonly what: Lifetime }
  | { readonly type: 'discovery'; readonly what: MeshEvent }
  | { readonly type: 'hosts'; readonly what: HostsEvent; readonly windowMs: number }
  | { readonly type: 'pool'; readonly what: 'tiny' | 'long' | 'million' | 'far'; readonly windowMs: number }
  | {
      readonly type: 'service'
      readonly group: 'one' | 'three' | 'uneven'
      readonly inFlight: number
      readonly windowMs: number
    }
  | { readonly type: 'entity'; readonly what: 'many' | 'one' | 'sqlite' | 'postgres'; readonly windowMs: number }
  | { readonly type: 'ship'; readonly what: 'edit' | 'upload' | 'large' }
  | {
      readonly type: 'queries'
      readonly what: 'find' | 'write' | 'upkeep'
      readonly store: 'sqlite' | 'postgres'
      readonly windowMs: number
    }
  | {
      readonly type: 'costs'
      readonly what: 'list' | 'newest' | 'idle' | 'beside'
      readonly store: 'sqlite' | 'postgres'
    }
  | {
      readonly type: 'workflows'
      readonly what: 'turn' | 'many' | 'children' | 'long' | 'groups' | 'release'
      readonly windowMs: number
    }
  | {
      readonly type: 'jobs'
      readonly what:
        | 'together'
        | 'bulk'
        | 'backlog'
        | 'sizes'
        | 'starts'
        | 'idle'
        | 'transaction'
        | 'replicas'
        | 'remote'
        | 'waiting'
        | 'tenants'
    }
  | { readonly type: 'sends'; readonly what: 'chain' | 'cpu'; readonly windowMs: number }
  | { readonly type: 'pages'; readonly what: 'edits' | 'idle' | 'change' | 'many' | 'stuck'; readonly windowMs: number }
  | { readonly type: 'deploy'; readonly windowMs: number; readonly logsRequests: boolean }
  | { readonly type: 'start' }
  | { readonly type: 'topic'; readonly what: 'records' | 'bytes' | 'single' | 'delay'; readonly windowMs: number }
  | { readonly type: 'roots'; readonly what: 'idle' | 'pairs' | 'many' | 'most' }
  | { readonly type: 'profile'; readonly command: Command; readonly caller: string; readonly callee: string }

/** Measured values by metric. */
export type Reading = Readonly<Record<string, number>>

/** The answer to one command. */
export type Reply = { readonly reading: Reading } | { readonly error: string } | { readonly ready: true }

/** Cold calls per round, each in a new process. They are noisy, so the median is reported. */
const COLD_CALLS = 3

/** Serves measurement commands for a subject. See {@link serve}. */
export async function serveCommands(subject: Subject, failed: Promise<never>): Promise<void> {
  await serve(async (command) => await measure(subject, command), failed)
}

/** Serves commands from the IPC channel until it closes. Rejects if `failed` rejects first. */
export async function serve(take: (command: Command) => Promise<Reading>, failed: Promise<never>): Promise<void> {
  const released = Promise.withResolvers<void>()
  const handle = async (command: Command): Promise<void> => {
    process.send?.(await take(command).then((reading) => ({ reading }), described))
  }
  const onMessage = (command: Command): void => void handle(command)
  process.on('message', onMessage)
  process.once('disconnect', () => released.resolve())
  process.send?.({ ready: true } satisfies Reply)
  failed.catch(() => {})
  await Promise.race([released.promise, failed])
  process.off('message', onMessage)
}

async function measure(subject: Subject, command: Command): Promise<Reading> {
  switch (command.type) {
    case 'calls':
      return await calls(subject, command.inFlight, command.windowMs)
    case 'pull':
      return await pull(subject, command.kind, command.windowMs)
    case 'beside':
      return await beside(subject, command.windowMs)
    case 'allocation':
      return await allocation(subject, command.inFlight, command.windowMs)
    case 'cpu':
      return await cpuPerEcho(subject, command.value, command.windowMs)
    case 'cold':
      return { ms: await cold(subject) }
    case 'spawn':
      if (subject.spawn === undefined) throw new Error('this pair spawns nothing')
      return { ...(await subject.spawn()) }
    case 'lifetime':
      if (subject.lifetime === undefined) throw new Error('this pair starts no actors')
      return { value: await subject.lifetime(command.what) }
    case 'discovery':
      throw new Error('this pair is not a mesh')
    case 'hosts':
      throw new Error('this pair is on one host')
    case 'topic':
      throw new Error('this pair has no subscribers')
    case 'pool':
      throw new Error('this pair has no pool')
    case 'service':
      throw new Error('this pair has no service')
    case 'entity':
    case 'queries':
    case 'costs':
    case 'workflows':
    case 'jobs':
    case 'sends':
    case 'pages':
      throw new Error('this pair has no entities')
    case 'ship':
    case 'deploy':
      throw new Error('this pair ships no code')
    case 'roots':
      throw new Error('this pair starts no programs')
    case 'start':
      throw new Error('this pair has no installed package')
    case 'profile':
      return await profile(subject, command)
  }
}

async function calls(subject: Subject, inFlight: number, windowMs: number): Promise<Reading> {
  const call = (): Promise<unknown> => subject.echo(ARGUMENT)
  if (inFlight > 1) return { rate: (await ratePerSecond(inFlight, windowMs, call)).rate }
  const { rate, us } = await roundTrips(windowMs, call)
  return { rate, p50: percentile(us, 50), p99: percentile(us, 99) }
}

/** Microseconds of CPU time that both processes spend on one echo. */
async function cpuPerEcho(subject: Subject, name: ValueName | undefined, windowMs: number): Promise<Reading> {
  const echoer: Echoer = subject.json?.() ?? subject
  const value = name === undefined ? ARGUMENT : VALUES[name]()
  const cpu = async (): Promise<number> => (await echoer.ask('cpu')) + (await answer('cpu'))
  const before = await cpu()
  const { done } = await ratePerSecond(1, windowMs, () => echoer.echo(value))
  return { us: ((await cpu()) - before) / done }
}

async function pull(subject: Subject, kind: Kind, windowMs: number): Promise<Reading> {
  const meter = new Meter(windowMs, kind === 'items' ? 64 : 1)
  const cpu = async (): Promise<[number, number]> => [await answer('cpu'), await subject.ask('cpu')]
  const [consumerBefore, producerBefore] = await cpu()
  await subject.pull(kind, () => meter.take())
  if (kind === 'items') return { rate: meter.rate }
  const [consumer, producer] = await cpu()
  const megabytes = (meter.items * PIECE_BYTES) / 1_000_000
  return {
    rate: (meter.rate * PIECE_BYTES) / 1_000_000,
    consumer: (consumer - consumerBefore) / megabytes,
    producer: (producer - producerBefore) / megabytes,
  }
}

/** One call after another, first alone, then while pieces stream over the same connection. */
async function beside(subject: Subject, windowMs: number): Promise<Reading> {
  const call = (): Promise<unknown> => subject.echo(ARGUMENT)
  const alone = (await roundTrips(windowMs, call)).us
  let pieces = 0
  let streaming = true
  const started = Promise.withResolvers<void>()
  const pulled = subject
    .pull('pieces', () => {
      if (++pieces === 8) started.resolve()
      return streaming
    })
    .finally(() => {
      streaming = false
    })
  await Promise.race([started.promise, pulled])
  const before = pieces
  const { us, ms } = await roundTrips(windowMs, call, () => pieces > before || !streaming)
  const bulk = ((pieces - before) * PIECE_BYTES) / ms / 1_000
  streaming = false
  await pulled
  const [idle, p99] = [percentile(alone, 99), percentile(us, 99)]
  return { idleP50: percentile(alone, 50), idle, p50: percentile(us, 50), p99, over: p99 / idle, bulk }
}

async function cold(subject: Subject): Promise<number> {
  if (subject.cold === undefined) throw new Error('this pair makes no cold calls')
  const ms: number[] = []
  while (ms.length < COLD_CALLS) ms.push(await subject.cold())
  return percentile(ms, 50)
}

/** Bytes of heap that one call allocates on either end. */
async function allocation(subject: Subject, inFlight: number, windowMs: number): Promise<Reading> {
  const both = async (): Promise<[number, number]> => [await answer('allocated'), await subject.ask('allocated')]
  const [callerBefore, calleeBefore] = await both()
  const { done } = await ratePerSecond(inFlight, windowMs, () => subject.echo(ARGUMENT))
  const [caller, callee] = await both()
  return { caller: (caller - callerBefore) / done, callee: (callee - calleeBefore) / done }
}

async function profile(subject: Subject, command: Command & { readonly type: 'profile' }): Promise<Reading> {
  await measure(subject, command.command)
  await subject.ask('startProfile')
  await answer('startProfile')
  const reading = await measure(subject, command.command)
  await answer({ profileInto: command.caller })
  await subject.ask({ profileInto: command.callee })
  return reading
}

function described(error: unknown): Reply {
  return { error: error instanceof Error ? (error.stack ?? error.message) : String(error) }
}
