import assert from 'node:assert/strict'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { UpReport } from '../../cli/commands/up.ts'
import { type Program, type ProgramOptions, startProgram } from './program.ts'

interface MachineOptions extends ProgramOptions {
  /** The folder of another build's sources; default this checkout. */
  readonly build?: string
}

export interface Peer extends UpReport {
  readonly program: Program
  stop(): Promise<void>
}

/** Runs the command for mesh `studio` on loopback, with the directories of a machine of its own. */
export class Machine {
  readonly home: string
  /** The mesh's runtime folder. */
  readonly runtime: string
  /** The folder of its durable files. */
  readonly state: string
  readonly #options: MachineOptions

  constructor(home: string, options: MachineOptions = {}) {
    this.home = home
    this.runtime = join(home, 'run', `greenroom-${process.getuid?.()}`, 'studio')
    this.state = join(home, 'state', 'greenroom')
    this.#options = options
    for (const name of ['run', 'tmp']) mkdirSync(join(home, name), { recursive: true, mode: 0o700 })
  }

  /** The same machine with another build or environment. */
  with(options: MachineOptions): Machine {
    return new Machine(this.home, { ...this.#options, ...options })
  }

  /** Empties the runtime directory, as a reboot or a cleaner does. */
  clearRuntime(): void {
    rmSync(join(this.runtime, '..'), { recursive: true, maxRetries: 3 })
  }

  /** Runs a command that must succeed, and returns its stdout. */
  async run(...args: string[]): Promise<string> {
    const program = await this.start(...args)
    assert.equal((await program.waitForExit(30_000)).code, 0, program.stderr.join('\n'))
    return program.stdout.join('\n')
  }

  /** Runs a command that must fail, and returns its stderr. */
  async fail(...args: string[]): Promise<string> {
    const program = await this.start(...args)
    assert.notEqual((await program.waitForExit(30_000)).code, 0)
    return program.stderr.join('\n')
  }

  /** Starts the resident root. @param before an earlier peer whose port it takes */
  async up(name: string, before?: Peer): Promise<Peer> {
    const listen = before?.addresses[0]?.split('/p2p/')[0] ?? '/ip4/127.0.0.1/tcp/0'
    const program = await this.start('up', '--name', name, '--listen', listen, '--profile', 'loopback', '--json')
    await program.waitForLine(/^(\{.*)?\}$/, 30_000)
    const stop = async (): Promise<void> => {
      program.kill('SIGTERM')
      await program.waitForExit()
    }
    return { ...(JSON.parse(program.stdout.join('\n')) as UpReport), program, stop }
  }

  async invite(peer: Peer, ...limits: string[]): Promise<string> {
    return await this.run('invite', '--address', peer.addresses[0]!, ...limits)
  }

  async members(): Promise<string[]> {
    return (JSON.parse(await this.run('members', '--json')) as { name: string }[]).map(({ name }) => name).toSorted()
  }

  async start(...args: string[]): Promise<Program> {
    const { build, env, ...options } = this.#options
    return await startProgram(join(build ?? fileURLToPath(new URL('../..', import.meta.url)), 'cli/index.ts'), {
      ...options,
      args,
      fromModules: build !== undefined,
      env: {
        GREENROOM_MESH: 'studio',
        TMPDIR: join(this.home, 'tmp'),
        XDG_RUNTIME_DIR: join(this.home, 'run'),
        XDG_STATE_HOME: join(this.home, 'state'),
        ...env,
      },
    })
  }
}
