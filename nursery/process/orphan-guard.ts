import { Worker } from 'node:worker_threads'
import { processTime } from '../../node/scopes/clock.ts'
import { hasSignals } from '../../node/system/platform.ts'
import { type ActorLimits, LIMIT_CHECK_MS, LIMIT_SIGNALS } from './limits.ts'

/** File descriptor of a child's first guard socket. 0 to 2 are the standard streams, and 3 is the IPC channel. */
const FIRST_GUARD_FD = 4
/** An actor gets SIGKILL this long after one of its ancestors has died. @limit Internal */
export const ORPHAN_GRACE_MS = 400
/** Levels in a tree of actors. @limit Actors */
// Each level inherits one more file descriptor.
export const MAX_DEPTH = 64

/** File descriptors of this process's guard sockets: one per ancestor, nearest first. */
let inherited: number[] = []

/**
 * Returns the `stdio` entries that give a child its guard sockets.
 *
 * Each ancestor holds one end of an idle socket pair, and all its descendants inherit the other end. The kernel closes
 * the ancestor's end however it dies. A process therefore learns that it is orphaned even if the processes in between
 * are dead or blocked.
 *
 * The last entry is the debug pipe, which only this child gets.
 */
export function guardSocketsForChild(): ('pipe' | 'overlapped' | number)[] {
  // Only Windows needs 'overlapped', and Node does not close such a pipe when a spawn throws.
  return ['pipe', ...inherited, process.platform === 'win32' ? 'overlapped' : 'pipe']
}

/** The line for the debug pipe that makes the guard kill its process after `ms`, or no longer. */
export function killOrder(ms: number | undefined): string {
  // All processes of a machine share this clock, so a line that is read late extends nothing.
  return `${JSON.stringify({ killAt: ms === undefined ? null : processTime() + ms })}\n`
}

/**
 * Watches the guard sockets, resource limits and the time of a {@link killOrder} from a worker thread, which runs even if the main thread is busy.
 *
 * The thread costs 9 MB (6.6 MB private) and 13 ms of CPU at start. Cheaper designs guarantee less. A watcher process,
 * such as a shell (1.7 MB, 4 ms), can itself be killed, and a shared one may hit a reused pid. Linux's parent-death
 * signal needs native code or `setpriv`, and allows no clean-up.
 *
 * @param count number of guard sockets that the process inherited
 * @param limits the thread kills the process when it exceeds these
 * @param onOrphaned called on the main thread, {@link ORPHAN_GRACE_MS} before the process is killed
 */
export function startOrphanGuard(count: number, limits: ActorLimits, onOrphaned: () => void): void {
  inherited = Array.from({ length: count }, (_, i) => FIRST_GUARD_FD + i)
  const signals = hasSignals ? LIMIT_SIGNALS : { memoryMb: 'SIGKILL', cpuSeconds: 'SIGKILL' }
  const worker = new Worker(WATCHER, {
    eval: true,
    workerData: {
      fds: inherited,
      debugFd: FIRST_GUARD_FD + count,
      graceMs: ORPHAN_GRACE_MS,
      limits,
      signals,
      checkMs: LIMIT_CHECK_MS,
    },
    execArgv: [],
    // Keeps the preloads in NODE_OPTIONS out of this thread.
    env: {},
    // The thread writes nothing. This stops Node from creating process.stdout and stderr to forward its output.
    stdout: true,
    stderr: true,
    resourceLimits: { maxOldGenerationSizeMb: 16, maxYoungGenerationSizeMb: 2 },
  })
  worker.once('message', onOrphaned)
  worker.unref()
}

const WATCHER = `
const { Socket } = require('node:net')
const { parentPort, Worker, workerData } = require('node:worker_threads')
const { memoryMb, cpuSeconds } = workerData.limits
const usedSeconds = () => {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6
}
// Reading it opens a file, which fails while the actor has no descriptor left. The peak is known without one.
const usedBytes = () => {
  try {
    return process.memoryUsage.rss()
  } catch {
    return process.resourceUsage().maxRSS * 1024
  }
}
const checkLimits = () => {
  if (usedBytes() > memoryMb * 2 ** 20) process.kill(process.pid, workerData.signals.memoryMb)
  if (usedSeconds() > cpuSeconds) process.kill(process.pid, workerData.signals.cpuSeconds)
}
if (memoryMb !== undefined || cpuSeconds !== undefined) setInterval(checkLimits, workerData.checkMs)
let orphaned = false
for (const fd of workerData.fds) {
  const socket = new Socket({ fd, readable: true, writable: false })
  socket.on('error', () => {})
  socket.on('close', () => {
    if (orphaned) return
    orphaned = true
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), workerData.graceMs)
    parentPort.postMessage('orphaned')
  })
  socket.resume()
}
let killTimer
const setKillTime = (killAt) => {
  clearTimeout(killTimer)
  // A process that was itself stopped first reads the orders that came meanwhile.
  const due = () => (killTimer = setTimeout(() => process.kill(process.pid, 'SIGKILL'), 25))
  if (killAt !== null) killTimer = setTimeout(due, Math.max(0, killAt - Number(process.hrtime.bigint()) / 1e6))
}
// Any other line from the parent starts a debug agent. The answer is the agent's first message.
const pipe = new Socket({ fd: workerData.debugFd, readable: true, writable: true })
const startAgent = ({ id, code, options }) => {
  const answer = (outcome) => pipe.write(JSON.stringify({ id, ...outcome }) + '\\n')
  const fail = (error) => answer({ error: error.message })
  try {
    new Worker(code, options).once('message', (agent) => answer({ agent })).on('error', fail)
  } catch (error) {
    fail(error)
  }
}
let rest = ''
pipe.on('error', () => {})
pipe.setEncoding('utf8').on('data', (text) => {
  const lines = (rest + text).split('\\n')
  rest = lines.pop()
  for (const order of lines.map((line) => JSON.parse(line))) {
    if ('killAt' in order) setKillTime(order.killAt)
    else startAgent(order)
  }
})
`
