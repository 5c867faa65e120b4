import { fstatSync } from 'node:fs'
import type { WASI } from 'node:wasi'
import { currentIo } from '../io.ts'

// TypeScript declares this global only in its DOM library.
declare const WebAssembly: { Memory: new (pages: { initial: number }) => { readonly buffer: ArrayBuffer } }

/** Milliseconds between two checks of the standard output. */
const CHECK_MS = 250

/** Byte offsets and constants of WASI's `poll_oneoff`, for two subscriptions followed by their events. */
const SUBSCRIPTION = { size: 48, type: 8, target: 16, timeout: 24 }
const EVENT = { first: 96, error: 8, count: 160 }
const [FD_WRITE, MONOTONIC_CLOCK, EIO] = [2, 1, 29]

/**
 * Makes the standard output fail with EPIPE once its reader has gone, even while nothing is printed. Otherwise
 * `events -f | head -1` would run until the next event, as it still does on Windows.
 */
export function watchForClosedPipe(): void {
  const { stdout } = currentIo()
  const { fd } = stdout
  if (process.platform === 'win32' || fd === undefined) return
  const stat = fstatSync(fd)
  if (!stat.isSocket() && !stat.isFIFO()) return
  let isClosed: (() => boolean) | undefined
  const timer = setInterval(() => {
    // A pending write notices it by itself.
    if (stdout.writableLength > 0) return
    // An empty write fails on a closed socket, but not on a closed pipe.
    if (stat.isSocket()) {
      stdout.write('')
      return
    }
    isClosed ??= pipePoller(fd)
    if (isClosed()) stdout.write('\n')
  }, CHECK_MS).unref()
  stdout.once('error', () => clearInterval(timer))
}

/** poll(2) reports an error for a pipe without a reader. WASI is the only public way to that call in Node. */
function pipePoller(fd: number): () => boolean {
  const wasi = openWasi()
  if (wasi === undefined) return () => false
  const memory = new WebAssembly.Memory({ initial: 1 })
  wasi.initialize({ exports: { memory } })
  const view = new DataView(memory.buffer)
  view.setUint8(SUBSCRIPTION.type, FD_WRITE)
  view.setUint32(SUBSCRIPTION.target, fd, true)
  // The second subscription ends the poll after 1 ms when the pipe is full.
  view.setUint32(SUBSCRIPTION.size + SUBSCRIPTION.target, MONOTONIC_CLOCK, true)
  view.setBigUint64(SUBSCRIPTION.size + SUBSCRIPTION.timeout, 1_000_000n, true)
  const poll = wasi.wasiImport['poll_oneoff'] as (...args: number[]) => number
  return () => poll(0, EVENT.first, 2, EVENT.count) === 0 && view.getUint16(EVENT.first + EVENT.error, true) === EIO
}

/** Undefined where Node forbids or lacks WASI. Its "experimental" warning would mean nothing to the command's user. */
function openWasi(): WASI | undefined {
  const emitWarning = process.emitWarning.bind(process)
  process.emitWarning = () => {}
  try {
    return new (process.getBuiltinModule('node:wasi').WASI)({ version: 'preview1' })
  } catch {
    return undefined
  } finally {
    process.emitWarning = emitWarning
  }
}
