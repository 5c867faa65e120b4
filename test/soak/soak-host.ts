import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Host, Network } from '../hosts/support/network.ts'
import { shellEnvironment } from '../support/installed.ts'
import type { Command, Message, Outcome } from './fixtures/workload.ts'
import { workersOf } from './plan.ts'

/** Milliseconds after which a command counts as hung. */
const COMMAND_MS = 300_000

export interface HostEvents {
  onOutcome(outcome: Outcome): void
  onLine(line: string): void
}

/** One machine of the soak: its files, and the workload that runs on it. */
export class SoakHost {
  readonly name: string
  readonly #network: Network
  readonly #host: Host
  readonly #project: string
  readonly #events: HostEvents
  #child: ChildProcess | undefined
  #reply = Promise.withResolvers<unknown>()

  constructor(network: Network, host: Host, project: string, events: HostEvents) {
    this.name = `host${host.number}`
    this.#network = network
    this.#host = host
    this.#project = project
    this.#events = events
  }

  /** Starts the workload with an empty runtime directory, and returns the root's peer id. */
  async boot(invitation?: string): Promise<string> {
    const home = join(this.#project, this.name)
    const runtime = join(home, 'run')
    rmSync(runtime, { recursive: true, force: true })
    mkdirSync(runtime, { recursive: true, mode: 0o700 })
    this.#network.plug(this.#host, 'up')
    const [program = '', ...prefix] = this.#host.command
    const args = [...prefix, process.execPath, 'workload.js', this.#host.address, this.name, ...workersOf(this.name)]
    const child = spawn(program, args, {
      cwd: this.#project,
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      env: {
        ...shellEnvironment(),
        XDG_RUNTIME_DIR: runtime,
        XDG_STATE_HOME: join(home, 'state'),
        XDG_CONFIG_HOME: join(home, 'config'),
        GREENROOM_JOIN: invitation,
      },
    })
    this.#child = child
    createInterface({ input: child.stderr! }).on('line', (line) => this.#events.onLine(`${this.name}: ${line}`))
    child.on('message', (message: Message) => {
      if (this.#child !== child) return
      if ('outcome' in message) this.#events.onOutcome(message.outcome)
      else this.#reply.resolve(message.reply)
    })
    child.on('error', (error) => this.#reply.reject(error))
    child.on('exit', (code, signal) => this.#reply.reject(new Error(`${this.name} exited with ${signal ?? code}`)))
    return (await this.#nextReply('boot')) as string
  }

  async ask(command: Command): Promise<unknown> {
    this.#child?.send(command)
    return await this.#nextReply(command.type)
  }

  /** Cuts the power: the link goes first, so peers see no connection close. A running command returns undefined. */
  async powerOff(): Promise<void> {
    const exited = once(this.#child!, 'exit')
    this.#child = undefined
    this.#reply.resolve(undefined)
    this.#network.plug(this.#host, 'down')
    this.#network.killProcesses(this.#host)
    await exited
  }

  /** Ends the workload in order, and returns its exit code. */
  async stop(): Promise<unknown> {
    const exited = once(this.#child!, 'exit', { signal: AbortSignal.timeout(COMMAND_MS) })
    this.#child?.disconnect()
    return (await exited)[0]
  }

  async #nextReply(what: string): Promise<unknown> {
    this.#reply = Promise.withResolvers()
    const { promise, reject } = this.#reply
    const timer = setTimeout(() => reject(new Error(`'${what}' hangs on ${this.name}`)), COMMAND_MS)
    return await promise.finally(() => clearTimeout(timer))
  }
}
