import type { ChildProcess } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { truncate, visible } from '../../node/actor/safe-text.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { packageAround } from '../../rpc/functions/package-path.ts'
import {
  type CutRequests,
  type DrainMessage,
  type Listener,
  PRELOAD_VARIABLE,
  type PreloadMessage,
  type PreloadSettings,
  type RootMessage,
  type SocketHandle,
} from '../preload/messages.ts'
import { DRAIN_IDLE_MS, scaled } from '../waits.ts'
import type { ReleaseContext } from './release-context.ts'
import { portOf } from './shared-sockets.ts'

/** How long after its drain time an instance may answer. Then it counts as blocked. @limit Internal */
const DRAIN_ANSWER_MS = 1_000
// Caddy checks every 2 s, so tests cannot scale it.
/** A host that stops fails the proxy's checks for this long before it closes a port. @limit Internal */
const PROXY_NOTICE_MS = 3_000
/** A note cuts a request's method and path to this length. @limit Internal */
const MAX_REQUEST_NAME_LENGTH = 100

/** The root's side of the preload in one process. It does nothing for a process that has not loaded the preload. */
export class PreloadLink {
  /** What `NODE_OPTIONS` must hold. */
  readonly nodeOption = preloadOption()
  /** The process's open servers, by key. */
  readonly listeners = new Map<string, Listener>()
  isAttached = false
  /** Whether the process's event loop has not run since the last `ping`. */
  isPingPending = false
  /** Called when the process is told to stop accepting. */
  onDrain: (() => void) | undefined
  readonly #context: ReleaseContext
  readonly #accepting = new Set<string>()
  readonly #drained = Promise.withResolvers<CutRequests>()
  readonly #left = Promise.withResolvers<void>()
  #collected: PromiseWithResolvers<void> | undefined
  #phase: 'starting' | 'serving' | 'draining' = 'starting'
  #hasExited = false
  #child: ChildProcess | undefined

  constructor(context: ReleaseContext) {
    this.#context = context
  }

  /** Whether it may have connections from the shared sockets, and takes more. */
  get isServing(): boolean {
    return this.#phase === 'serving'
  }

  /** Whether all servers take connections from sockets that the root holds. */
  get isAccepting(): boolean {
    return this.listeners.keys().every((key) => this.#accepting.has(key))
  }

  /** The server on `--port`, if it is open and shares that port. */
  get mainListener(): Listener | undefined {
    const { port } = this.#context.release.settings ?? {}
    return port === undefined ? undefined : this.listeners.values().find(({ address }) => portOf(address) === port)
  }

  /** The variables that the preload reads. */
  variables(): NodeJS.ProcessEnv {
    const { release, sockets } = this.#context
    const settings: PreloadSettings = {
      rootPid: process.pid,
      nodeOption: this.nodeOption,
      port: release.settings?.port,
      isActor: release.start === undefined,
      held: sockets.addresses(),
    }
    return { [PRELOAD_VARIABLE]: JSON.stringify(settings) }
  }

  connect(child: ChildProcess): void {
    this.#child = child
    child.on('message', (message, handle: unknown) => this.#receive(message as PreloadMessage, handle as SocketHandle))
    child.once('exit', () => {
      this.#hasExited = true
      this.#drained.resolve({ count: 0, names: [] })
      this.#left.resolve()
    })
  }

  /** Lets the servers take connections, also those that listen later. */
  accept(): void {
    if (this.#phase !== 'starting') return
    this.#phase = 'serving'
    for (const key of this.listeners.keys()) this.#sendSocket(key)
  }

  ping(): void {
    if (!this.isAttached || this.isPingPending) return
    this.isPingPending = true
    this.#send({ type: 'preload:ping' })
  }

  /** Resolves when the process has freed its garbage. It never does if the process is blocked. */
  async collectGarbage(): Promise<void> {
    if (!this.isAttached) return
    if (this.#collected === undefined) this.#send({ type: 'preload:collect' })
    this.#collected ??= Promise.withResolvers()
    await this.#collected.promise
  }

  /** Stops accepting, and waits for the requests in flight. Reports those that the drain time does not cover. */
  async finishRequests(): Promise<void> {
    const { name, release, note } = this.#context
    this.#phase = 'draining'
    this.onDrain?.()
    if (!this.isAttached) return
    const cut = await this.#ask(this.#drainMessage(), this.#drained.promise)
    if (cut?.count === 0) return
    const what = cut === undefined ? 'its event loop blocked' : showRequests(cut)
    note(`an instance of ${name} was stopped with ${what}, after the ${release.drainMs} ms of --drain`)
  }

  /** Closes its WebSockets and event streams, so that their clients move to another instance. */
  cutConnections(): void {
    if (this.isAttached) this.#send({ type: 'preload:cut' })
  }

  /** Lets an application that has joined the mesh finish its calls. Its own drain warns of those that it cuts. */
  async finishCalls(why: string): Promise<void> {
    if (this.isAttached) await this.#ask({ type: 'preload:leave', why }, this.#left.promise)
  }

  /** Closing a port resets the connections that are opening, so the proxy should have stopped sending by then. */
  #drainMessage(): DrainMessage {
    const { runtime, release, sockets } = this.#context
    const { health, domains = [] } = release.settings ?? {}
    const closesPorts = Object.keys(sockets.addresses()).length === 0
    const isChecked = health !== undefined && domains.length > 0 && this.mainListener !== undefined
    const noticeMs = isChecked && runtime.drain.hasBegun ? Math.min(PROXY_NOTICE_MS, release.drainMs / 2) : 0
    return { type: 'preload:drain', ms: release.drainMs, idleMs: scaled(DRAIN_IDLE_MS), noticeMs, closesPorts }
  }

  async #ask<T>(message: RootMessage, answer: Promise<T>): Promise<T | undefined> {
    this.#send(message)
    return await waitAtMost(Math.min(MAX_TIMEOUT_MS, this.#context.release.drainMs + DRAIN_ANSWER_MS), answer)
  }

  /** A program without the preload may send anything, such as `ready` for another process manager. */
  #receive(message: PreloadMessage | null, handle: SocketHandle | undefined): void {
    if (message === null) return
    switch (message.type) {
      case 'preload:attached':
        return this.#onAttached()
      case 'preload:collected':
        this.#collected?.resolve()
        this.#collected = undefined
        return
      case 'preload:listening':
        this.listeners.set(message.listener.key, message.listener)
        if (this.#phase === 'serving') this.#sendSocket(message.listener.key)
        return
      case 'preload:accepting':
        return this.#onAccepting(message.listener, handle)
      case 'preload:closed':
        this.listeners.delete(message.key)
        this.#accepting.delete(message.key)
        return
      case 'preload:drained':
        return this.#drained.resolve(message.cut)
      case 'preload:pong':
        this.isPingPending = false
        return
      case 'preload:left':
        return this.#left.resolve()
    }
  }

  #onAttached(): void {
    const { keptAssets: assets } = this.#context
    this.isAttached = true
    if (assets.length > 0) this.#send({ type: 'preload:assets', assets })
  }

  #onAccepting(listener: Listener, handle: SocketHandle | undefined): void {
    if (this.#phase === 'draining' || this.#hasExited) return handle?.close()
    if (handle !== undefined) this.#context.sockets.add(listener, handle)
    this.#accepting.add(listener.key)
  }

  #sendSocket(key: string): void {
    const { sockets, usedSockets } = this.#context
    usedSockets.add(key)
    this.#send({ type: 'preload:accept', key }, sockets.handleOf(key))
  }

  #send(message: RootMessage, handle?: SocketHandle): void {
    // A send fails if the process has just exited, and the exit is reported.
    this.#child!.send(message, handle as never, () => {})
  }
}

function showRequests({ count, names }: CutRequests): string {
  const requests = `${count} ${count === 1 ? 'request' : 'requests'} in flight`
  const shown = names.map((name) => visible(truncate(name, MAX_REQUEST_NAME_LENGTH)))
  return shown.length === 0 ? requests : `${requests} (${shown.join(', ')})`
}

/** Looked up once, because an upgrade may remove it, and the start must get as far as noticing that. */
const OWN_FOLDER = packageAround(import.meta.dirname)!.folder

/** The files of `preload/`. The last one imports the others, and installs them. */
const PRELOAD_MODULES = [
  'collect-garbage',
  'connections',
  'http2-sessions',
  'kept-assets',
  'messages',
  'own-address',
  'shared-server',
  'socket-files',
  'preload',
]

/**
 * Names every module of the preload. Under `--permission`, Node lets a program read the files of `--require`, but not
 * what those import. `--allow-fs-read` would be an error without `--permission`.
 */
function preloadOption(): string {
  // The modules themselves, because their copies in the boot bundle would load the library.
  const isCheckout = existsSync(join(OWN_FOLDER, 'deploy/preload/preload.ts'))
  const fileOf = (name: string): string => (isCheckout ? `deploy/preload/${name}.ts` : `dist/deploy/preload/${name}.js`)
  return PRELOAD_MODULES.map((name) => `--require ${JSON.stringify(join(OWN_FOLDER, fileOf(name)))}`).join(' ')
}
