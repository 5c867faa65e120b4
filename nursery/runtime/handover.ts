import { hash } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError } from '../../node/errors/errors.ts'
import { MAX_PATH_BYTES, removeIfStale } from '../../node/files/socket-files.ts'
import { type CancelScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { runtimeDirectory } from '../../node/system/platform.ts'
import type { ActorRuntime } from './actor-runtime.ts'
import type { Teardown } from './teardown.ts'

/** How long a starting root waits for the root that has its port or identity to begin its drain or stop. @limit Internal */
// A service closes its HTTP server before it leaves the mesh.
const BEGIN_LEAVING_MS = 3_000
/** How long it then waits for a port. @limit Internal */
const RELEASE_MS = 10_000
/** Starting roots that wait for one resource. Further ones are disconnected. @limit Internal */
const MAX_WAITING = 8
/** How often a draining root checks whether the port that it has left is free again. @limit Internal */
const RECLAIM_MS = 500
const POLL_MS = 20
const LEAVING = Uint8Array.of(1)

interface Wait {
  /** Cancels the wait. */
  readonly scope: CancelScope | undefined
  /** Milliseconds to wait for a holder that is leaving. */
  readonly ms?: number
  readonly onWait?: () => void
}

/**
 * Passes a resource that only one process can hold, such as a port, from a draining or stopping root to its next version.
 * A draining root still takes new connections, so it keeps its port until another root asks for it.
 *
 * The holder listens on a local socket that is named after the resource, and a starting root connects to ask. The holder
 * sends one byte once it is leaving, and disconnects when the resource is free.
 */
export class Handover {
  readonly #path: string
  readonly #server = createServer((socket) => void outsideScopes(async () => await this.#answer(socket)))
  readonly #waiting = new Set<Socket>()
  #runtime: ActorRuntime | undefined
  #release: (() => Promise<void>) | undefined
  #reclaim: (() => Promise<void>) | undefined
  #reclaimTimer: NodeJS.Timeout | undefined
  /** The release or the reclaim that is under way. */
  #changing: Promise<void> | undefined

  /**
   * Call it before opening the resource. It fails only by a cancel: if the holder stays, the opening reports the conflict.
   *
   * @param teardown must get the step that closes the resource after this call
   */
  static async take(resource: string, teardown: Teardown, wait: Wait): Promise<Handover> {
    const handover = new Handover(resource)
    // Workers of node:cluster run side by side, and may share a port.
    if (process.getBuiltinModule('node:cluster').isWorker) return handover
    teardown.add(() => handover.#close())
    // An earlier version may reclaim the resource first, and is then asked too.
    for (let asked = 0; !(await handover.#listen()) && asked < MAX_WAITING; asked++)
      if (!(await askHolder(handover.#path, wait))) break
    return handover
  }

  private constructor(resource: string) {
    this.#path = socketPath(`greenroom-${hash('sha256', resource).slice(0, 24)}`)
    this.#server.maxConnections = MAX_WAITING
    // A failed accept, as when descriptors run out, must not end the process.
    this.#server.on('error', () => {}).unref()
  }

  /**
   * @param release frees the resource early. Without it, the next version waits until this root has stopped.
   * @param reclaim opens it again, if the next version ends before this root
   */
  offer(runtime: ActorRuntime, release?: () => Promise<void>, reclaim?: () => Promise<void>): void {
    this.#runtime = runtime
    this.#release = release
    this.#reclaim = reclaim
    runtime.atEnd(async () => {
      this.#release = undefined
      this.#reclaim = undefined
      clearTimeout(this.#reclaimTimer)
      await this.#changing
    })
  }

  async #listen(): Promise<boolean> {
    try {
      if (this.#path.startsWith('/')) await removeIfStale(this.#path)
      await once(this.#server.listen({ path: this.#path, exclusive: true }), 'listening')
      return true
    } catch {
      // Another root holds the resource, or a sandbox forbids such sockets.
      return false
    }
  }

  async #answer(socket: Socket): Promise<void> {
    this.#waiting.add(socket)
    socket.once('close', () => this.#waiting.delete(socket))
    // A close event follows every error.
    socket.on('error', () => {}).resume()
    // The starting root gives up first, because it takes a disconnect for a release.
    const deadline = performance.now() + 2 * BEGIN_LEAVING_MS
    do {
      // Also at first, to notice a root that has given up while this one was blocked.
      await delay(POLL_MS, undefined, { ref: false })
      if (performance.now() > deadline) socket.destroy()
      if (socket.destroyed) return
    } while (!this.#isLeaving() || this.#changing !== undefined)
    socket.write(LEAVING)
    if (this.#release !== undefined) this.#change(this.#release().then(() => this.#close()))
  }

  #change(work: Promise<void>): void {
    this.#changing = work
      .catch((error: unknown) =>
        areaLog('nursery').warn(`a port was not passed between versions: ${describeError(error)}`),
      )
      .finally(() => {
        this.#changing = undefined
        if (this.#reclaim === undefined || this.#server.listening) return
        this.#reclaimTimer = setTimeout(() => this.#change(this.#reclaimIfFree()), RECLAIM_MS)
      })
  }

  async #reclaimIfFree(): Promise<void> {
    if (await this.#listen()) await this.#reclaim?.()
  }

  #isLeaving(): boolean {
    return this.#runtime !== undefined && (this.#runtime.drain.hasBegun || this.#runtime.scope.cancelled)
  }

  #close(): void {
    this.#server.close()
    for (const socket of this.#waiting) socket.destroy()
  }
}

/** Returns whether the holder has left or died. */
async function askHolder(path: string, { ms = RELEASE_MS, onWait, scope }: Wait): Promise<boolean> {
  const options = { scopes: scope === undefined ? [] : [scope] }
  const socket = connect(path)
  // An error means that there is no holder, or that it has died.
  socket.on('error', () => {})
  const closed = new Promise<false>((resolve) => socket.once('close', () => resolve(false)))
  const leaving = new Promise<true>((resolve) => socket.once('data', () => resolve(true)))
  try {
    if (await waitAtMost(BEGIN_LEAVING_MS, Promise.race([leaving, closed]), options)) {
      onWait?.()
      await waitAtMost(ms, closed, options)
    }
  } finally {
    socket.destroy()
  }
  return socket.readableEnded || socket.errored !== null
}

/** An abstract socket belongs to a network namespace, as a port does. */
function socketPath(name: string): string {
  if (process.platform === 'linux') return `\0${name}`
  if (process.platform === 'win32') return `\\\\.\\pipe\\${name}`
  const path = join(runtimeDirectory(), name)
  return Buffer.byteLength(path) <= MAX_PATH_BYTES ? path : join('/tmp', name)
}
