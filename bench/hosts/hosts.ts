// Measures joining, calls, spawns and failure detection between hosts, which are network namespaces.
import { type ChildProcess, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { invite } from '../../index.ts'
import { shareSecret } from '../../test/hosts/support/member.ts'
import { type Host, makeNetwork } from '../../test/hosts/support/network.ts'
import { buildLibrary } from './built-library.ts'
import { type Command, type Reading, serve } from '../driver.ts'
import type { EchoTask } from '../floors/echo.ts'
import type { MemberPlan, MemberReply, MemberTask } from './hosts-member.ts'
import { monotonic } from '../mesh/messages.ts'
import type { HostsEvent } from '../subject.ts'

const MESH = 'bench-hosts'
/** A quick mode for tests. Its figures are meaningless. */
const isBrief = process.env['GREENROOM_BENCH_BRIEF'] === '1'
const PROFILE = isBrief ? 'loopback' : 'lan'
/** Samples per round. The median is reported. */
const NEWCOMERS = isBrief ? 1 : 3
/** Alternations between the two routes per round. Short turns expose both to the same background load. */
const TURNS = isBrief ? 2 : 40
/** The same for streams, whose turns are longer so that their windows can grow. */
const BULK_TURNS = isBrief ? 1 : 3
/** Timeout for a message from a child process. */
const TIMEOUT_MS = 45_000
/** Time for the mesh to settle after a change. */
const SETTLE_MS = 500

const here = (file: string): string => fileURLToPath(new URL(file, import.meta.url))

using network = makeNetwork(4)
const [one, two, three, away] = network.hosts as [Host, Host, Host, Host]
network.wire(one, two)
const base = mkdtempSync(join(tmpdir(), 'greenroom-bench-hosts-'))
const running = new Set<ChildProcess>()
let newcomers = 0
/** URL of the compiled library, built on first use. */
let library: string | undefined

/** Runs a file on a host, with its own runtime and state directories. */
function start(host: Host, directory: string, file: string, args: readonly string[], env = {}): ChildProcess {
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  const [ip = '', ...inHost] = host.command
  const child = spawn(ip, [...inHost, process.execPath, here(file), ...args], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    env: { ...process.env, XDG_RUNTIME_DIR: directory, XDG_STATE_HOME: join(directory, 'state'), ...env },
  })
  running.add(child)
  child.once('exit', () => running.delete(child))
  return child
}

async function receive<T>(child: ChildProcess, matches: (message: T) => boolean = () => true): Promise<T> {
  const late = Promise.withResolvers<never>()
  const timer = setTimeout(() => late.reject(new Error(`no reply within ${TIMEOUT_MS} ms`)), TIMEOUT_MS)
  const onExit = (): void => late.reject(new Error('a process of the bench ended'))
  child.once('exit', onExit)
  try {
    for (;;) {
      const [message] = (await Promise.race([once(child, 'message'), late.promise])) as [T]
      if (matches(message)) return message
    }
  } finally {
    clearTimeout(timer)
    child.off('exit', onExit)
  }
}

/** A root that takes tasks. */
class Member {
  readonly addresses: readonly string[]
  readonly #child: ChildProcess
  #last = 0

  private constructor(child: ChildProcess, addresses: readonly string[]) {
    this.addresses = addresses
    this.#child = child
    // Each pending task adds a listener.
    child.setMaxListeners(32)
  }

  static async start(host: Host, plan: Omit<MemberPlan, 'mesh' | 'profile'>): Promise<Member> {
    const directory = join(base, plan.name)
    const full: MemberPlan = { ...plan, mesh: MESH, profile: PROFILE }
    shareSecret(MESH, [directory], secret)
    const child = start(host, directory, './hosts-member.ts', [JSON.stringify(full)])
    const { addresses } = await receive<{ addresses: string[] }>(child)
    return new Member(child, addresses)
  }

  async ask(task: MemberTask): Promise<MemberReply> {
    const number = ++this.#last
    const answer = receive<{ number: number; reply: MemberReply }>(this.#child, (message) => message.number === number)
    this.#child.send({ number, task })
    return (await answer).reply
  }

  async end(): Promise<void> {
    const exited = once(this.#child, 'exit')
    this.#child.disconnect()
    await exited
  }
}

const secret = randomBytes(32)
const tcp = (address: string, port: number): string => `/ip4/${address}/tcp/${port}`

const measures: Record<HostsEvent, (windowMs: number) => Promise<Reading>> = {
  join: async () => {
    const listen = tcp(three.address, 0)
    const join = async (library: string): Promise<number> =>
      await untilAnswered('./hosts-newcomer.ts', ['far', listen, library], { GREENROOM_JOIN: invitation })
    library ??= buildLibrary(mkdtempSync(`${base}/library-`))
    const ours: number[] = []
    const bare: number[] = []
    const fromSources: number[] = []
    for (let i = 0; i < NEWCOMERS; i++) {
      ours.push(await join(library))
      bare.push(await untilAnswered('../floors/dial-once.ts', [listen, floorAddress]))
      fromSources.push(await join(new URL('../../index.ts', import.meta.url).href))
    }
    const [ms, floor] = [middle(ours), middle(bare)]
    return { ms, floor, beyond: Math.max(0.1, ms - floor), fromSources: middle(fromSources) }
  },
  calls: async (windowMs) => {
    const by = async (name: string, inFlight: number, ms: number): Promise<Pace> =>
      (await caller.ask({ calls: name, inFlight, windowMs: ms })) as unknown as Pace
    const single = await inTurns(windowMs, (route, ms) => by(route, 1, ms))
    const bare = await inTurns(windowMs, echoes)
    const many = await inTurns(windowMs, (route, ms) => by(route, 64, ms))
    return {
      rate: single.far,
      share: single.share,
      bare: bare.far,
      bareShare: bare.share,
      ownShare: single.share / bare.share,
      many: many.far,
      manyShare: many.share,
    }
  },
  bulk: async (windowMs) => {
    const from = async (name: string): Promise<number> => (await reader.ask({ bulk: name, windowMs }))['rate']!
    const here: number[] = []
    const there: number[] = []
    for (let turn = 0; turn < BULK_TURNS; turn++) {
      here.push(await from('own-child'))
      there.push(await from('far-child'))
    }
    return { local: middle(here), far: middle(there), times: middle(here.map((rate, turn) => rate / there[turn]!)) }
  },
  spawn: async () => {
    const here: number[] = []
    const there: number[] = []
    for (let i = 0; i < NEWCOMERS; i++) {
      there.push((await caller.ask({ spawn: { on: 'far' } }))['ms']!)
      here.push((await caller.ask({ spawn: 'here' }))['ms']!)
    }
    const [ms, local] = [middle(there), middle(here)]
    return { ms, times: ms / local }
  },
  cut: async () => {
    const listen = tcp(away.address, 4_001)
    const lost = await Member.start(away, { name: 'lost', listen, join: far.addresses, actors: ['lost-too'] })
    const called = ['lost', 'lost-too']
    const pending = Promise.all(called.map((name) => caller.ask({ hang: name })))
    for (const name of called) await caller.ask({ calls: name, inFlight: 1, windowMs: 10 })
    await delay(SETTLE_MS)
    const gone = Promise.all([caller, far].map((member) => member.ask({ lost: 'lost' })))
    await delay(SETTLE_MS)
    const at = monotonic()
    network.plug(away, 'down')
    const noticed = (await gone).map((reply) => reply['at']! - at)
    const rejected = (await pending).map((reply) => reply['at']! - at)
    network.heal()
    await lost.end()
    return { noticed: Math.max(...noticed), rejected: Math.max(...rejected) }
  },
}

type Route = 'near' | 'far'

/** Calls per second and, with one call in flight, the median latency in microseconds. */
interface Pace {
  readonly rate: number
  readonly p50?: number
}

/**
 * Returns the call rate between hosts and its ratio to loopback, as medians of many short turns. With one call in
 * flight the ratio uses median latency, because one call that waits for a CPU distorts a rate.
 */
async function inTurns(
  windowMs: number,
  callsBy: (route: Route, ms: number) => Promise<Pace>,
): Promise<{ far: number; share: number }> {
  const rates: number[] = []
  const shares: number[] = []
  for (let turn = 0; turn < TURNS; turn++) {
    const ms = (windowMs * 3) / TURNS
    const nearFirst = turn % 2 === 0 ? await callsBy('near', ms) : undefined
    const far = await callsBy('far', ms)
    const near = nearFirst ?? (await callsBy('near', ms))
    rates.push(far.rate)
    shares.push((far.p50 === undefined ? far.rate : 1 / far.p50) / (near.p50 === undefined ? near.rate : 1 / near.p50))
  }
  return { far: middle(rates), share: middle(shares) }
}

/** Measures echoes over bare TCP. */
async function echoes(route: Route, windowMs: number): Promise<Pace> {
  const [address, port] = route === 'near' ? ['127.0.0.1', ports.near] : [one.address, ports.far]
  const answer = receive<Pace>(echoCaller)
  echoCaller.send({ address, port, windowMs } satisfies EchoTask)
  return await answer
}

/** Milliseconds from spawning a process until it receives its first reply. */
async function untilAnswered(
  file: string,
  args: readonly string[],
  env: Record<string, string | undefined> = {},
): Promise<number> {
  const directory = join(base, `newcomer${++newcomers}`)
  const at = monotonic()
  const child = start(three, directory, file, args, env)
  const exited = once(child, 'exit')
  const { at: answered } = await receive<{ at: number }>(child)
  await exited
  return answered - at
}

function middle(numbers: readonly number[]): number {
  return numbers.toSorted((a, b) => a - b)[numbers.length >> 1]!
}

async function measure(command: Command): Promise<Reading> {
  if (command.type !== 'hosts') throw new Error(`hosts do not measure '${command.type}'`)
  return await measures[command.what](command.windowMs)
}

const floorServer = start(one, join(base, 'floor'), '../floors/dial-once.ts', [tcp(one.address, 0)])
const { address: floorAddress } = await receive<{ address: string }>(floorServer)
const [echoFar, echoNear, echoCaller] = [
  start(one, join(base, 'echo'), '../floors/echo.ts', ['answer']),
  start(two, join(base, 'echo'), '../floors/echo.ts', ['answer']),
  start(two, join(base, 'echo'), '../floors/echo.ts', ['call']),
] as const
const portOf = async (child: ChildProcess): Promise<number> => (await receive<{ port: number }>(child)).port
const [farPort, nearPort] = await Promise.all([echoFar, echoNear, echoCaller].map(portOf))
const ports = { far: farPort!, near: nearPort! }
const far = await Member.start(one, { name: 'far', listen: tcp(one.address, 4_001), join: [], actors: ['far-child'] })
process.env['XDG_RUNTIME_DIR'] = join(base, 'far')
process.env['XDG_STATE_HOME'] = join(base, 'far', 'state')
const invitation = await invite(MESH)
const near = await Member.start(two, { name: 'near', listen: tcp('127.0.0.1', 4_002), join: far.addresses })
const caller = await Member.start(two, { name: 'caller', listen: tcp(two.address, 4_001), join: far.addresses })
// Without `listen`, a root reaches its child over a unix socket.
const reader = await Member.start(two, { name: 'reader', join: far.addresses, actors: ['own-child'] })

try {
  await serve(measure, new Promise(() => {}))
} finally {
  for (const member of [reader, caller, near, far]) await member.end()
  for (const floor of [floorServer, echoFar, echoNear, echoCaller]) floor.disconnect()
  for (const child of running) child.kill('SIGKILL')
  rmSync(base, { recursive: true, force: true })
}
