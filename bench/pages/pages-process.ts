// Many pages, each with its own connection: node pages-process.ts <system>
// A lost connection or a failed watch ends the process, so that no reconnect hides it.
import { readSync } from 'node:fs'
import { createRequire } from 'node:module'
import { setTimeout as delay } from 'node:timers/promises'
import type * as Web from '../../web/index.ts'
import { serveParent } from './remote.ts'
import type { Board, System } from './workload.ts'

export interface Page {
  readonly user: string
  readonly keys: readonly string[]
}

interface Socket {
  on(event: 'board', listener: (board: Board) => void): void
  on(event: 'connect' | 'disconnect' | 'connect_error', listener: (reason: unknown) => void): void
  emit(event: 'watch', key: string): void
}

const system = process.argv[2] as System
const load = createRequire(import.meta.url)

let watches = 0
const subscribing: Promise<void>[] = []
/** How many watches have received each change. */
const receivers = new Map<number, number>()
let onBoard: (() => void) | undefined

function receive({ change }: Board): void {
  receivers.set(change, (receivers.get(change) ?? 0) + 1)
  onBoard?.()
}

function fail(reason: unknown): never {
  console.error(`a page (${system}) failed:`, reason)
  process.exit(1)
}

async function openGreenroom(address: string, { user, keys }: Page): Promise<void> {
  const { joinMesh } = load('greenroom/web') as typeof Web
  const mesh = system === 'users' ? await joinMesh({ url: `${address}?user=${user}` }) : await joinMesh(address)
  mesh.onStatus((status, error) => fail(error ?? status))
  const watch = async (key: string): Promise<void> => {
    for await (const board of mesh.entity<Board>('board', key).watch()) receive(board)
  }
  for (const key of keys) watch(key).catch(fail)
  if (system === 'subscribed')
    subscribing.push(
      mesh
        .topic('news')
        .subscribe()
        .then((news) => void news.next().catch(fail), fail),
    )
}

async function openSocketIo(address: string, { keys }: Page): Promise<void> {
  const io = load('socket.io-client') as (url: string, options: object) => Socket
  const socket = io(address, { transports: ['websocket'], forceNew: true })
  socket.on('connect_error', fail)
  socket.on('disconnect', fail)
  socket.on('board', receive)
  await new Promise((resolve) => socket.on('connect', resolve))
  for (const key of keys) socket.emit('watch', key)
}

const functions = {
  /** Opens the pages in turn, evenly over `spreadMs` if the machine is fast enough. */
  async open(address: string, pages: readonly Page[], spreadMs: number): Promise<void> {
    const openPage = system === 'socket.io' ? openSocketIo : openGreenroom
    const began = performance.now()
    for (const [index, page] of pages.entries()) {
      const earlyMs = began + (spreadMs * index) / pages.length - performance.now()
      if (earlyMs > 0) await delay(earlyMs)
      watches += page.keys.length
      await openPage(address, page)
    }
    await Promise.all(subscribing.splice(0))
  },

  /** Waits until every watch has received this very change, and returns their number. */
  async waitFor(change: number): Promise<number> {
    return await new Promise((resolve) => {
      onBoard = () => {
        if ((receivers.get(change) ?? 0) === watches) resolve(watches)
      }
      onBoard()
    })
  },

  /** Blocks the process until its input has a byte. Unlike SIGSTOP, that also ends when the parent dies. */
  freeze(): void {
    setImmediate(() => readSync(0, Buffer.alloc(1)))
  },
}

export type Pages = typeof functions

await serveParent(functions)
process.exit(0)
