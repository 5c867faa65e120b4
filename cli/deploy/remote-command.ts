import { PassThrough, type Readable, type Writable } from 'node:stream'
import { operatorName } from '../../node/actor/operator-name.ts'
import { ProtocolError } from '../../node/errors/errors.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { askStream } from '../../rpc/functions/define-builtin.ts'
import { EXEC_IN_DEPLOYMENT } from '../../deploy/builtins.ts'
import type { HostRef } from '../../deploy/policy/plan.ts'
import { type ExecRequest, readExecEvent } from '../../deploy/records/exec-request.ts'
import { failureOn } from '../../deploy/rollout/rollout-error.ts'

interface Streams {
  readonly stdin: Readable
  readonly stdout: Writable
  readonly stderr: Writable
  readonly onStart?: (hasTerminal: boolean) => void
}

/** The caller's side of `exec` on one host. */
export class RemoteCommand {
  readonly host: HostRef
  readonly #portal: Portal
  readonly #input = new PassThrough()
  /** They have a stream of their own, so that none waits behind input that the command does not read. */
  readonly #interrupts = new PassThrough({ objectMode: true })
  #isRunning = false

  constructor(host: HostRef, portal: Portal) {
    this.host = host
    this.#portal = portal
  }

  /** Sends SIGINT. Returns false if the command does not run. */
  interrupt(): boolean {
    if (this.#isRunning) this.#interrupts.write(true)
    return this.#isRunning
  }

  /** Call it once. Returns the exit code. @throws RolloutError, Cancelled */
  async run(name: string, request: ExecRequest, streams: Streams): Promise<number> {
    streams.stdin.pipe(this.#input)
    try {
      return await this.#follow(name, request, streams)
    } catch (error) {
      throw failureOn(this.host, error)
    } finally {
      streams.stdin.unpipe(this.#input)
      this.#isRunning = false
    }
  }

  async #follow(name: string, request: ExecRequest, { stdout, stderr, onStart }: Streams): Promise<number> {
    const events = askStream(
      this.#portal,
      EXEC_IN_DEPLOYMENT,
      name,
      request,
      this.#input,
      this.#interrupts,
      operatorName(),
    )
    let code: number | undefined
    for await (const item of events) {
      const event = readExecEvent(item)
      if (event.type === 'output') await write(event.fd === 1 ? stdout : stderr, event.bytes)
      else if (event.type === 'exited') code = event.code
      else {
        this.#isRunning = true
        onStart?.(event.hasTerminal)
      }
    }
    if (code === undefined) throw new ProtocolError('it has not said how the command has ended')
    return code
  }
}

/** Waits while the reader is slow. A failed write is reported at the command's end. */
export async function write(stream: Writable, data: Uint8Array | string): Promise<void> {
  await untilCancelled(currentScope(), new Promise((resolve) => void stream.write(data, resolve)))
}
