// Node loads this file before a deployed program. It lets the program's servers share their sockets with other
// instances and versions; docs/internals/design.md explains how. This folder imports nothing else of the library, to
// keep the process small.
import { channel } from 'node:diagnostics_channel'
import { Server } from 'node:net'
import { Connections } from './connections.ts'
import {
  LEAVE_CHANNEL,
  type LeaveRequest,
  PRELOAD_VARIABLE,
  type PreloadMessage,
  type PreloadSettings,
  type RootMessage,
  type SocketHandle,
} from './messages.ts'
import { readListenArguments, SharedServer } from './shared-server.ts'

class Preload {
  readonly #settings: PreloadSettings
  readonly #send = process.send!.bind(process)
  /** By key. A closed server stays until another takes its key, because its socket may be on the way. */
  readonly #servers = new Map<string, SharedServer>()
  readonly #connections = new Connections()
  #isAttached = false

  constructor(settings: PreloadSettings) {
    this.#settings = settings
  }

  install(): void {
    this.#hideFromSubprocesses()
    this.#interceptListen()
    // A listener would take an actor's boot message, so an actor attaches with its first server.
    if (this.#settings.isActor) return
    this.#attach()
    // As under `npm start`, the program finds no channel, and ends when it has nothing to do.
    process.channel?.unref()
    delete process.send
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
      return share(this, args) ? this : (Reflect.apply(listen, this, args) as Server)
    }
  }

  /** Returns false if the server is to listen as usual. */
  #share(server: Server, args: readonly unknown[]): boolean {
    const wanted = readListenArguments(args)
    if (wanted === undefined || server.listening) return false
    // Another kind of server on another port may only test that the port is free for a helper.
    const isHttp = 'closeIdleConnections' in server
    if (wanted.port !== this.#settings.port && !isHttp) return false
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
        return this.#servers.get(message.key)!.accept(handle)
      case 'preload:ping':
        return this.#tell({ type: 'preload:pong' })
      case 'preload:drain': {
        for (const server of this.#servers.values()) server.stopAccepting()
        const cut = await this.#connections.drain(message.ms, message.idleMs)
        return this.#tell({ type: 'preload:drained', cut })
      }
      case 'preload:leave': {
        const work: Promise<unknown>[] = []
        const request: LeaveRequest = { why: message.why, waitFor: (one) => void work.push(one) }
        channel(LEAVE_CHANNEL).publish(request)
        await Promise.all(work)
        return this.#tell({ type: 'preload:left' })
      }
    }
  }

  readonly #tell = (message: PreloadMessage, handle?: SocketHandle): void => {
    // A send fails only if the root has died, and then this process is ended too.
    this.#send(message, handle as never, undefined, () => {})
  }
}

function isClusterPrimary(): boolean {
  const { workers = {} } = process.getBuiltinModule('node:cluster') as { workers?: object }
  return Object.keys(workers).length > 0
}

const settings = JSON.parse(process.env[PRELOAD_VARIABLE] ?? 'null') as PreloadSettings | null
// A shell script may start several programs with these variables, and only one can use the channel.
if (settings?.rootPid === process.ppid && process.send !== undefined) new Preload(settings).install()
