// Counts round trips between two machines, on a link that moves in lock step. So the counts do not depend on load.
import { fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Order } from './fixtures/round-trip-end.ts'
import { freePort } from '../deploy/site.ts'
import { lastReleaseFixture, type Release } from './last-release.ts'

const END = new URL('fixtures/round-trip-end.ts', import.meta.url)
const LOOPBACK = '127.0.0.1'
/** A step is half a round trip. TCP's own handshake takes two. */
const CONNECT_STEPS = 2
/** Looks in a row at which no end has sent anything. One is too few, because a root may wake its child. */
const QUIET_LOOKS = 3

/** Each count includes TCP's handshakes. */
export interface RoundTrips {
  /** `joinMesh` with a `host:port` and no profile. */
  readonly join: number
  /** The connections that this join makes. */
  readonly joinDials: number
  /** A call of a root, by an actor that has no connection to it. */
  readonly firstCall: number
  /** The first item of that actor's first stream, after that call. */
  readonly firstItem: number
}

interface End extends AsyncDisposable {
  order(order: Order, ...args: string[]): Promise<void>
}

interface SteppedLink extends Disposable {
  readonly port: number
  readonly dials: number
  /** Returns the round trips that pass until `work` ends. Bytes pass freely at other times. */
  count(work: () => Promise<void>): Promise<number>
}

/** Counts for two roots of the last release, or else of this build. */
export async function countRoundTrips(release?: Release): Promise<RoundTrips> {
  const program = release === undefined ? END : await lastReleaseFixture(END)
  using folder = mkdtempDisposableSync(join(tmpdir(), 'greenroom-trips-'))
  writeFileSync(join(folder.path, 'secret'), randomBytes(32), { mode: 0o600 })
  await using hub = startEnd(program, folder.path, 'hub')
  await using near = startEnd(program, folder.path, 'near')
  const port = await freePort()
  using link = await startSteppedLink(port, async () => {
    await Promise.all([hub.order('settle'), near.order('settle')])
  })
  await hub.order('serve', String(link.port), String(port), join(folder.path, 'socket'))
  const joined = await link.count(async () => await near.order('join', String(link.port)))
  const joinDials = link.dials
  await near.order('startChild')
  const firstCall = await link.count(async () => await near.order('callHub'))
  const firstItem = await link.count(async () => await near.order('readHub'))
  return { join: joined, joinDials, firstCall, firstItem }
}

/** Starts a process with the directories of a machine of its own. */
function startEnd(program: string | URL, folder: string, name: string): End {
  const machine = join(folder, name)
  mkdirSync(machine, { mode: 0o700 })
  const own = { XDG_RUNTIME_DIR: machine, XDG_STATE_HOME: machine, GREENROOM_SECRET_FILE: join(folder, 'secret') }
  const child = fork(program, { execArgv: [], env: { ...process.env, ...own } })
  const exit = once(child, 'exit')
  const waiting = new Map<unknown, () => void>()
  child.on('message', (order) => waiting.get(order)?.())
  return {
    order: async (order, ...args) => {
      const done = new Promise<void>((resolve) => waiting.set(order, resolve))
      child.send([order, ...args])
      await Promise.race([done, exit.then(() => Promise.reject(new Error(`${name} has ended during '${order}'`)))])
    },
    [Symbol.asyncDispose]: async () => {
      child.kill()
      await exit
    },
  }
}

/**
 * A TCP proxy that holds all bytes until both ends have nothing left to do, and then delivers them as one step.
 *
 * @param settle resolves when both ends have handled what they have received
 */
async function startSteppedLink(target: number, settle: () => Promise<void>): Promise<SteppedLink> {
  const sockets: Socket[] = []
  let held: { readonly after: number; readonly deliver: () => void }[] = []
  let isCounting = false
  let steps = 0

  function forward(from: Socket, to: Socket, after: number): void {
    const pass = (deliver: () => void): void => (isCounting ? void held.push({ after, deliver }) : deliver())
    sockets.push(from)
    from.on('data', (bytes) => pass(() => to.write(bytes)))
    from.on('error', () => from.destroy())
    from.on('close', () => pass(() => to.destroySoon()))
  }
  async function untilQuiet(): Promise<void> {
    for (let quiet = 0; quiet < QUIET_LOOKS;) {
      const before = held.length + sockets.length
      await settle()
      quiet = held.length + sockets.length === before ? quiet + 1 : 0
    }
  }
  function step(): void {
    if (held.length === 0) return
    steps += 1
    for (const { after, deliver } of held) if (after < steps) deliver()
    held = held.filter(({ after }) => after >= steps)
  }
  async function count(work: () => Promise<void>): Promise<number> {
    await untilQuiet()
    const start = steps
    const state = { hasEnded: false }
    isCounting = true
    const end = (): void => {
      state.hasEnded = true
    }
    const working = work()
    working.then(end, end)
    for (await untilQuiet(); !state.hasEnded; await untilQuiet()) step()
    isCounting = false
    for (const { deliver } of held.splice(0)) deliver()
    await working
    return (steps - start) / 2
  }

  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ host: LOOPBACK, port: target, noDelay: true })
    forward(client, upstream, steps + CONNECT_STEPS)
    forward(upstream, client, steps + CONNECT_STEPS)
  })
  await once(server.listen(0, LOOPBACK), 'listening')
  return {
    port: (server.address() as AddressInfo).port,
    get dials() {
      return sockets.length / 2
    },
    count,
    [Symbol.dispose]: () => {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}
