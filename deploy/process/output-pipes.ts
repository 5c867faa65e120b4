// Node gives a child sockets for its output, and Linux cannot open a socket by the name /dev/stdout. Programs do that, as
// is usual in containers, so a deployed one gets real pipes. They also let the root read many lines at once.
//
// These are named pipes, which can be made synchronously, so no stop or kill can come between a start and its process.
// `runProcess` also needs /dev/stdin, and so awaits anonymous pipes: see patterns/program/program-pipes.ts.
import { execFileSync, type SpawnOptions } from 'node:child_process'
import { closeSync, constants, mkdtempDisposableSync, openSync, readSync } from 'node:fs'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { type GroupOptions, type ProcessGroup, spawnGroup } from '../../patterns/program/process-group.ts'

/** Timeout for `mkfifo`. @limit Internal */
const MAKE_PIPES_MS = 5_000
/** What a pipe holds on Linux. */
const PIPE_BYTES = 64 * 1_024
/** After a read that found little, the root lets output gather for this long. @limit Internal */
// Waking the root for each line would cost a busy server a tenth of its speed.
const GATHER_OUTPUT_MS = 5

interface Pipe {
  readonly readFd: number
  readonly writeFd: number
}

/** Like {@link spawnGroup}, for a child whose `stdio` is a list that asks for pipes as its stdout and stderr. */
export function spawnWithPipes(command: string, args: readonly string[], options: GroupOptions): ProcessGroup {
  const pipes = openPipes()
  if (pipes.length === 0) return spawnGroup(command, args, options)
  const [stdout, stderr] = pipes.map(({ readFd }) => new PipeReader(readFd)) as [PipeReader, PipeReader]
  const stdio = (options.stdio as (string | number)[]).toSpliced(1, 2, ...pipes.map(({ writeFd }) => writeFd))
  let hasStarted = false
  try {
    const group = spawnGroup(command, args, { ...options, stdio: stdio as NonNullable<SpawnOptions['stdio']> })
    hasStarted = group.child.pid !== undefined
    Object.assign(group.child, { stdout, stderr })
    for (const reader of [stdout, stderr]) group.child.once('exit', () => reader.stopGathering())
    return group
  } finally {
    for (const { writeFd } of pipes) closeSync(writeFd)
    if (!hasStarted) for (const reader of [stdout, stderr]) reader.destroy()
  }
}

/** Returns two, or none. */
function openPipes(): Pipe[] {
  if (process.platform !== 'linux') return []
  const opened: number[] = []
  const open = (path: string, flags: number): number => {
    opened.push(openSync(path, flags))
    return opened.at(-1)!
  }
  try {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'greenroom-pipes-'))
    const paths = [join(folder.path, 'stdout'), join(folder.path, 'stderr')]
    execFileSync('/bin/sh', ['-c', 'command -p mkfifo "$@"', 'sh', ...paths], {
      stdio: 'ignore',
      timeout: MAKE_PIPES_MS,
    })
    return paths.map((path) => ({
      readFd: open(path, constants.O_RDONLY | constants.O_NONBLOCK),
      writeFd: open(path, constants.O_WRONLY),
    }))
  } catch (error) {
    for (const fd of opened) closeSync(fd)
    areaLog('deploy').warn(`a program cannot open /dev/stdout, because no pipe could be made: ${describeError(error)}`)
    return []
  }
}

/** Reads at once while the pipe fills quickly, and else with pauses. */
class PipeReader extends Socket {
  readonly #fd: number
  #bytesBefore = 0
  #pause: NodeJS.Timeout | undefined
  #isGathering = true

  constructor(fd: number) {
    // With this mark, each read is the last until the reader asks again. None may begin before this class is ready.
    const options = { fd, readable: true, writable: false, highWaterMark: 1, manualStart: true }
    super(options)
    this.#fd = fd
  }

  override _read(size: number): void {
    const bytes = this.bytesRead - this.#bytesBefore
    this.#bytesBefore = this.bytesRead
    if (!this.#isGathering || bytes === 0 || bytes >= PIPE_BYTES / 2) return super._read(size)
    this.#pause = setTimeout(() => this.#resume(), GATHER_OUTPUT_MS)
  }

  /** Call it when the writer has exited. Its last lines must not wait, because a silent pipe is then closed. */
  stopGathering(): void {
    this.#isGathering = false
    if (this.#pause === undefined || this.destroyed) return
    const rest = this.#readNow()
    this.#resume()
    if (rest.length > 0) this.push(rest)
  }

  #resume(): void {
    clearTimeout(this.#pause)
    this.#pause = undefined
    if (!this.destroyed) super._read(PIPE_BYTES)
  }

  #readNow(): Buffer {
    const bytes = Buffer.allocUnsafe(PIPE_BYTES)
    try {
      return bytes.subarray(0, readSync(this.#fd, bytes))
    } catch {
      // The pipe is empty, and a helper still has it open.
      return Buffer.alloc(0)
    }
  }
}
