import { type ChildProcess, spawn } from 'node:child_process'
import type { Socket } from 'node:net'
import { setPriority } from 'node:os'
import type { Readable } from 'node:stream'
import { type ActorStdio, OUTPUT_REST_MS, type OutputListener, passOutput } from './actor-output.ts'
import type { Launcher } from './actor-spec.ts'
import type { ChildMessage, ParentMessage } from './boot-message.ts'
import { type Carrier, type CarrierEvents, failedCarrier } from './carrier.ts'
import { childEntry, childEnv } from './child-entry.ts'
import { guardSocketsForChild, killOrder } from './orphan-guard.ts'
import { type ActorLimits, overLimit } from './limits.ts'
import { nodeOptions, relativeStartupFiles, startupAdvice } from './node-options.ts'
import { environment } from './environment.ts'
import { spawnDirectory, workingDirectory } from './working-directory.ts'
import { socketSender } from './socket-sender.ts'
import { checkSpareFiles } from './spare-files.ts'

export interface CarrierOptions {
  readonly name: string
  /** A mode, or a function that reads the output itself. */
  readonly stdio: ActorStdio | OutputReader
  readonly onOutput?: OutputListener | undefined
  readonly launcher?: Launcher | undefined
  readonly limits: ActorLimits
}

type OutputReader = (stdout: Readable, stderr: Readable) => void

/** Starts the process of an actor; it waits for its first message. */
export function startProcess(options: CarrierOptions, events: CarrierEvents): Carrier {
  const { name, stdio, limits, launcher } = options
  const out = stdio === 'inherit' ? 'inherit' : 'pipe'
  let child: ChildProcess
  let cwd: string | undefined
  try {
    checkSpareFiles()
    cwd = spawnDirectory(relativeStartupFiles())
    child = (launcher?.spawn ?? spawn)(process.execPath, [...nodeOptions(name, limits), childEntry()], {
      stdio: ['ignore', out, out, 'ipc', ...guardSocketsForChild()],
      serialization: 'advanced',
      env: { ...environment(), ...childEnv() },
      cwd,
    })
  } catch (error) {
    return failedCarrier('process', error as Error, events)
  }
  // Without descriptors, Node sets up no streams either. It reports the cause in the next tick.
  if (child.pid === undefined)
    return failedCarrier('process', new Promise((resolve) => child.on('error', resolve)), events)
  let passed: Promise<void> | undefined
  if (typeof stdio === 'function') stdio(child.stdout!, child.stderr!)
  else if (stdio !== 'inherit')
    passed = passOutput(name, stdio, child.stdout!, child.stderr!, options.onOutput, launcher?.filterOutput)
  const carrier = carrierOf(child, limits, events, passed)
  const directory = workingDirectory()
  if (cwd !== undefined && cwd !== directory) carrier.send({ type: 'environment', directory, variables: {} })
  // Set the priority before the child creates threads, so that they inherit it.
  if (limits.nice !== undefined) {
    try {
      setPriority(child.pid, limits.nice)
    } catch (error) {
      queueMicrotask(() => events.onError(error as Error))
      child.kill('SIGKILL')
    }
  }
  return carrier
}

/** @param passed resolves when all output is forwarded; the exit is reported after that */
function carrierOf(
  child: ChildProcess,
  limits: ActorLimits,
  events: CarrierEvents,
  passed: Promise<void> | undefined,
): Carrier {
  let hasStarted = false
  child.once('message', () => {
    hasStarted = true
  })
  child.on('message', (message) => events.onMessage(message as ChildMessage))
  child.on('error', (error) => events.onError(error))
  // A write fails if the child has just exited.
  const debugPipe = (child.stdio.at(-1) as Socket).on('error', () => {})
  child.once('exit', (code, signal) => {
    for (const stream of child.stdio) if (stream !== child.stdout && stream !== child.stderr) stream?.destroy()
    const how =
      signal === null ? `exited with code ${code}${hasStarted ? '' : startupAdvice()}` : `was killed by ${signal}`
    const reportExit = (): void => events.onExit(overLimit(limits, signal, code) ?? `its process ${how}`, code, signal)
    if (passed === undefined) return reportExit()
    for (const stream of [child.stdout, child.stderr]) closeWhenIdle(stream as Socket)
    void passed.then(reportExit)
  })
  return {
    pid: child.pid,
    debugPipe,
    noun: 'process',
    get gone() {
      return child.exitCode !== null || child.signalCode !== null
    },
    send: (message) => {
      if (child.connected) child.send(message, () => {})
    },
    sendSocket: socketSender(child),
    kill: (signal) => {
      // A child cannot tell our SIGTERM from that of a service manager, which it defers.
      if (signal === 'SIGTERM' && child.connected) child.send({ type: 'graceOver' } satisfies ParentMessage, () => {})
      return child.kill(signal)
    },
    killAfter: (ms) => void debugPipe.write(killOrder(ms)),
  }
}

/** Closes an exited child's pipe once it is idle, because a subprocess may hold it open. */
export function closeWhenIdle(pipe: Socket): void {
  pipe.setTimeout(OUTPUT_REST_MS, () => {
    if (pipe.readableLength === 0) pipe.destroy()
    // Buffered output is waiting for this process's reader.
    else closeWhenIdle(pipe)
  })
}
