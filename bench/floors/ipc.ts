import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { IDLE_MS, type Lifetime, MANY } from '../subject.ts'
import { privateMbOf } from '../timing/private-memory.ts'
import { runFloor } from './floor.ts'
import { startJsonEcho } from './json-echo.ts'
import type { Link } from './link.ts'

/** `child_process` IPC with Node's own `advanced` serialization; the frames of one microtask are one message. */
class IpcLink implements Link {
  onFrame: ((frame: unknown) => void) | undefined
  readonly #end: Pick<ChildProcess, 'send' | 'on'>
  #batch: unknown[] = []
  #drained: PromiseWithResolvers<void> | undefined

  constructor(end: Pick<ChildProcess, 'send' | 'on'>) {
    this.#end = end
    end.on('message', (batch: unknown[]) => {
      for (const frame of batch) this.onFrame?.(frame)
    })
  }

  send(frame: unknown): void {
    this.#batch.push(frame)
    if (this.#batch.length === 1) queueMicrotask(() => this.#flush())
  }

  drained(): Promise<void> | undefined {
    return this.#drained?.promise
  }

  #flush(): void {
    const sent = Promise.withResolvers<void>()
    const batch = this.#batch
    this.#batch = []
    // A send error means that the other process has exited, which is reported separately.
    const room = this.#end.send(batch, () => sent.resolve())
    this.#drained = room ? undefined : sent
  }
}

/** The floor for starting actors: bare Node processes. */
async function lifetime(what: Lifetime): Promise<number> {
  const start = performance.now()
  const answers = Array.from({ length: what === 'many' ? MANY : 1 }, async () => (await spawn(start)).ms)
  return Math.max(...(await Promise.all(answers)))
}

/** The floor for one spawn: a bare Node process. */
async function spawn(start = performance.now()): Promise<{ ms: number; mb: number; privateMb: number }> {
  const child = fork(fileURLToPath(new URL('answer-once.js', import.meta.url)), [String(IDLE_MS)], { execArgv: [] })
  const exited = once(child, 'exit')
  await once(child, 'message')
  const ms = performance.now() - start
  const [{ bytes }] = (await once(child, 'message')) as [{ bytes: number }]
  const privateMb = privateMbOf(child.pid!)
  child.disconnect()
  await exited
  return { ms, mb: bytes / 1_000_000, privateMb }
}

await runFloor<undefined>(import.meta.filename, {
  listen: async (onLink) => onLink(new IpcLink(process as unknown as ChildProcess)) as undefined,
  connect: async (_, peer) => {
    const link = new IpcLink(peer)
    let json: ReturnType<typeof startJsonEcho> | undefined
    const jsonEcho = (): ReturnType<typeof startJsonEcho> => {
      json ??= startJsonEcho()
      return json
    }
    return {
      calls: link,
      data: link,
      extras: { spawn: async () => await spawn(), lifetime, json: jsonEcho },
      close: async () => await json?.close(),
    }
  },
})
