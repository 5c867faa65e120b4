import { once } from 'node:events'
import { readdir, readFile, readlink } from 'node:fs/promises'
import { get, type IncomingMessage } from 'node:http'
import { constants } from 'node:os'
import { json } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { WebSocket } from 'ws'
import { describeError } from '../../../node/errors/errors.ts'
import { CLOSED, Inspector, type InspectorReply } from '../../../features/debug/agent/inspector-session.ts'
import { INTERRUPT_MS } from '../../../features/debug/limits.ts'

const POLL_MS = 10
/** Looks at the main thread, of which one must find it running. */
const STATE_SAMPLES = 100
/** The local addresses 127.0.0.1 and 0.0.0.0 in state LISTEN, with port and inode. */
const LISTENER = /^ *\d+: (?:0100007F|0{8}):(\w{4}) \S+ 0A(?: +\S+){5} +(\d+)/gm
const CLOSE_PORT = "process.getBuiltinModule('node:inspector').close()"

/**
 * Opens Node's own inspector in a busy process of this user with SIGUSR1, and closes its port again afterwards. Nothing
 * else interrupts a process that has no second thread.
 *
 * @throws Error with the reason, if the process cannot be interrupted
 */
export async function withSignalledInspector<T>(pid: number, body: (inspector: Inspector) => Promise<T>): Promise<T> {
  await checkInterruptible(pid)
  const port = await openPort(pid)
  try {
    const socket = await connect(port)
    const inspector = new SocketInspector(socket)
    const outcome = body(inspector)
    await Promise.race([outcome.catch(() => {}), delay(2 * INTERRUPT_MS, undefined, { ref: false })])
    inspector.send('Debugger.disable', {})
    inspector.send('Runtime.evaluate', { expression: CLOSE_PORT })
    if (socket.readyState !== WebSocket.CLOSED)
      await once(socket, 'close', { signal: AbortSignal.timeout(INTERRUPT_MS) }).finally(() => socket.terminate())
    return await outcome
  } catch (cause) {
    throw new Error(`${describeError(cause)}; its inspector may still be open to local users, on port ${port}`, {
      cause,
    })
  }
}

async function checkInterruptible(pid: number): Promise<void> {
  if (process.platform !== 'linux') throw new Error('a root can be interrupted only on Linux')
  if ((await readlink(`/proc/${pid}/ns/net`)) !== (await readlink('/proc/self/ns/net')))
    throw new Error('it runs in another network namespace')
  for (let sample = 0; sample < STATE_SAMPLES; sample++) {
    const status = await readFile(`/proc/${pid}/status`, 'latin1')
    const caught = BigInt(`0x${/^SigCgt:\s+(\w+)/m.exec(status)?.[1] ?? 0}`)
    if (((caught >> BigInt(constants.signals.SIGUSR1 - 1)) & 1n) === 0n)
      throw new Error("Node's handler of SIGUSR1 is off in it, so that signal could end it")
    if (/^State:\s+R/m.test(status)) return
    await delay(POLL_MS)
  }
  // The port would open only when the process wakes, with nobody there to close it.
  throw new Error('it uses no CPU, so it is stopped, or waits in native code such as execSync')
}

async function openPort(pid: number): Promise<number> {
  const before = await listeningPorts(pid)
  process.kill(pid, 'SIGUSR1')
  for (let waited = 0; waited < INTERRUPT_MS; waited += POLL_MS) {
    await delay(POLL_MS)
    const port = (await listeningPorts(pid)).find((one) => !before.includes(one))
    if (port !== undefined) return port
  }
  throw new Error(
    'SIGUSR1 opened no inspector. Either its port (default 9229) is in use, or the program handles that signal, or it runs native code, after which the port opens to local users until the program ends',
  )
}

/** Only the process's own sockets count, because another program may have the inspector's usual port. */
async function listeningPorts(pid: number): Promise<number[]> {
  const fds = await readdir(`/proc/${pid}/fd`)
  const files = new Set(await Promise.all(fds.map((fd) => readlink(`/proc/${pid}/fd/${fd}`).catch(() => ''))))
  return [...(await readFile(`/proc/${pid}/net/tcp`, 'latin1')).matchAll(LISTENER)]
    .filter(([, , inode]) => files.has(`socket:[${inode}]`))
    .map(([, port]) => Number.parseInt(port!, 16))
}

async function connect(port: number): Promise<WebSocket> {
  const request = get(`http://127.0.0.1:${port}/json/list`, { agent: false, signal: AbortSignal.timeout(INTERRUPT_MS) })
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  const [{ id }] = (await json(response)) as [{ id: string }]
  const socket = new WebSocket(`ws://127.0.0.1:${port}/${id}`, { handshakeTimeout: INTERRUPT_MS })
  await once(socket, 'open')
  return socket
}

class SocketInspector extends Inspector {
  readonly #socket: WebSocket

  constructor(socket: WebSocket) {
    super()
    this.#socket = socket
    socket.on('message', (data: Buffer) => this.receive(data.toString()))
    socket.on('error', () => {})
    socket.on('close', () => this.failPending())
  }

  send(method: string, params: object | undefined, onReply: (reply: InspectorReply) => void = () => {}): void {
    if (this.#socket.readyState !== WebSocket.OPEN) return onReply(CLOSED)
    this.#socket.send(this.encode(method, params, onReply))
  }
}
