// Node loads this file before a deployed program. It lets the program's servers share their sockets with other
// instances and versions; docs/internals/design.md explains how. This folder imports nothing else of the library, to
// keep the process small. `process/preload-link.ts` must list each of its files.
import { channel } from 'node:diagnostics_channel'
import { Server } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { collectGarbage } from './collect-garbage.ts'
import { Connections } from './connections.ts'
import { serveKeptAssets } from './kept-assets.ts'
import {
  type Address,
  type DrainMessage,
  LEAVE_CHANNEL,
  type LeaveRequest,
  PRELOAD_VARIABLE,
  type PreloadMessage,
  type PreloadSettings,
  type RootMessage,
  type SocketHandle,
} from './messages.ts'
import { refuseOwnAddresses } from './own-address.ts'
import { handleOf, readListenArguments, SharedServer, type Wanted } from './shared-server.ts'
import { sparingSuccessor } from './socket-files.ts'

class Preload {
  readonly #settings: PreloadSettings
  readonly #send = process.send!.bind(process)
  /** By key. A closed server stays until another takes its key, because its socket may be on the way. */
  readonly #servers = new Map<string, SharedServer>()
  readonly #connections = new Connections()
  #isAttached = false
  #hasAccepted = false

  constructor(settings: PreloadSettings) {
    this.#settings = settings
  }

  install(): void {
    this.#hideFromSubprocesses()
    this.#interceptListen()
    if (Object.keys(this.#settings.held).length > 0) refuseOwnAddresses(() => this.#unopenedAddresses())
    // A listener would take an actor's boot message, so an actor attaches with its first server.
    if (this.#settings.isActor) return
    this.#attach()
    hideChannel()
  }

  #hideFromSubprocesses(): void {
    const others = process.env['NODE_OPTIONS']?.replace(this.#settings.nodeOption, '').trim()
    if (others) process.env['NODE_OPTIONS'] = others
    else delete process.env['NODE_OPTIONS']
    delete process.env[PRELOAD_VARIABLE]
  }

  #interceptListen(): void {
    // oxlint-disable-next-line unbound-method -- It is applied to a server below.
    const { listen } = Server.prototype
    const share = this.#share.bind(this)
    Server.prototype.listen = function (this: Server, ...args: unknown[]): Server {
      const wanted = this.listening ? undefined : readListenArguments(args)
      if (wanted !== undefined && share(this, wanted)) return this
      Reflect.apply(listen, this, args)
      if (wanted?.path !== undefined && this.listening) spareSuccessorsFile(this, wanted.path)
      return this
    }
  }

  /** Those that a predecessor serves, and on which this process has yet to listen. */
  #unopenedAddresses(): Address[] {
    if (this.#hasAccepted) return []
    const unopened = Object.entries(this.#settings.held).filter(([key]) => this.#servers.get(key)?.isOpen !== true)
    return unopened.map(([, address]) => address)
  }

  /** Returns false if the server is to listen as usual. */
  #share(server: Server, wanted: Wanted): boolean {
    // Another kind of server on another address may only test that it is free for a helper.
    const isOnPort = wanted.port !== undefined && wanted.port === this.#settings.port
    if (!isOnPort && !SharedServer.speaksHttp(server)) return false
    // The connections of a cluster are in its workers, where nothing drains them.
    if (isClusterPrimary()) return false
    // Node then reports that the address is in use.
    if (this.#servers.get(wanted.key)?.isOpen === true) return false
    this.#attach()
    const shared = new SharedServer(server, wanted, this.#settings.held, this.#tell)
    this.#servers.set(wanted.key, shared)
    this.#connections.watch(server)
    shared.listen()
    return true
  }

  #attach(): void {
    if (this.#isAttached) return
    this.#isAttached = true
    process.on('message', (message: RootMessage, handle: unknown) => void this.#obey(message, handle as SocketHandle))
    this.#tell({ type: 'preload:attached' })
  }

  async #obey(message: RootMessage, handle: SocketHandle | undefined): Promise<void> {
    switch (message.type) {
      case 'preload:accept':
        this.#hasAccepted = true
        return this.#servers.get(message.key)!.accept(handle)
      case 'preload:ping':
        return this.#tell({ type: 'preload:pong' })
      case 'preload:assets':
        return serveKeptAssets(message.assets)
      case 'preload:collect':
        await collectGarbage()
        return this.#tell({ type: 'preload:collected' })
      case 'preload:drain':
        return await this.#drain(message)
      case 'preload:cut':
        return this.#connections.closeAll()
      case 'preload:leave': {
        const work: Promise<unknown>[] = []
        const request: LeaveRequest = { why: message.why, waitFor: (one) => void work.push(one) }
        channel(LEAVE_CHANNEL).publish(request)
        await Promise.all(work)
        return this.#tell({ type: 'preload:left' })
      }
    }
  }

  async #drain({ ms, idleMs, noticeMs, closesPorts }: DrainMessage): Promise<void> {
    if (noticeMs > 0) {
      for (const server of this.#servers.values()) server.failProxyChecks()
      await delay(noticeMs)
    }
    await Promise.all(this.#servers.values().map(async (server) => await server.stopAccepting(closesPorts)))
    const cut = await this.#connections.drain(ms - noticeMs, idleMs)
    this.#tell({ type: 'preload:drained', cut })
  }

  readonly #tell = (message: PreloadMessage, handle?: SocketHandle): void => {
    const { connected } = process
    // Node reads this, although it is hidden from a folder's program.
    if (!this.#settings.isActor) Object.assign(process, { connected: process.channel !== null })
    // A send fails only if the root has died, and then this process is ended too.
    this.#send(message, handle as never, undefined, () => {})
    Object.assign(process, { connected })
  }
}

/** As under `npm start`, the program finds no parent to talk to, and ends when it has nothing to do. */
function hideChannel(): void {
  process.channel?.unref()
  delete process.send
  // Node calls the last two by itself, and would close the channel of a process that is not `connected`.
  Object.assign(process, { connected: undefined, disconnect: () => {}, _disconnect: () => {} })
}

function spareSuccessorsFile(server: Server, path: string): void {
  const handle = handleOf(server)
  const close = handle.close.bind(handle)
  handle.close = sparingSuccessor(path, close)
}

function isClusterPrimary(): boolean {
  const { workers = {} } = process.getBuiltinModule('node:cluster') as { workers?: object }
  return Object.keys(workers).length > 0
}

const settings = JSON.parse(process.env[PRELOAD_VARIABLE] ?? 'null') as PreloadSettings | null
// A shell script may start several programs with these variables, and only one can use the channel.
if (settings?.rootPid === process.ppid && process.send !== undefined) new Preload(settings).install()
