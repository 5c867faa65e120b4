import assert from 'node:assert/strict'
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { DeploymentRow } from '../../../deploy/status/deployment-rows.ts'
import { type Command, type Ran, startInProcess } from '../../cli/support/greenroom.ts'
import { fixtureScript } from '../../support/fixture-source.ts'
import { type Program, startProgram } from '../../support/program.ts'
import type { Build } from './builds.ts'

const STEP_MS = 30_000

/** Other subcommands of this build run in the test's process, which spares a start. */
const NEEDS_PROCESS = new Set(['run', 'up'])

const bank = (edition: string): string =>
  fixtureScript(new URL('../fixtures/bank/bank.ts', import.meta.url)).replace('$EDITION', edition)

/** A machine of the mesh `studio` with one build installed, and a project that has `bank.js`. Run one command at a time. */
export class BankMachine {
  readonly #project: string
  readonly #env: Record<string, string>
  readonly #build: Build

  constructor(home: string, build: Build) {
    this.#project = join(home, 'project')
    this.#build = build
    this.#env = { GREENROOM_MESH: 'studio', XDG_RUNTIME_DIR: join(home, 'run'), XDG_STATE_HOME: join(home, 'state') }
    mkdirSync(join(home, 'run'), { recursive: true, mode: 0o700 })
    mkdirSync(join(this.#project, 'node_modules'), { recursive: true })
    this.write('package.json', '{ "name": "bank", "type": "module" }')
    symlinkSync(build.folder, join(this.#project, 'node_modules/greenroom'))
    this.writeBank('one')
  }

  /** Returns the file's path. */
  write(name: string, text: string): string {
    const file = join(this.#project, name)
    writeFileSync(file, text)
    return file
  }

  writeBank(edition: string): void {
    this.write('bank.js', bank(edition))
  }

  /** Starts a file of the project, or the command. */
  async start(file: string, args: readonly string[]): Promise<Program> {
    return await startProgram(file, { args, cwd: this.#project, fromModules: true, env: this.#env })
  }

  /** Starts a replica of the accounts. Disposal stops it. */
  async startReplica(name: string, store: string): Promise<AsyncDisposable> {
    const file = this.write('member.js', fixtureScript(new URL('../fixtures/bank/member.ts', import.meta.url)))
    const member = await this.start(file, [name, store])
    await member.waitForLine('serving', STEP_MS)
    return { [Symbol.asyncDispose]: async () => await stop(member) }
  }

  /** Runs a command that must succeed, and returns its stdout. */
  async greenroom(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.#run(args)
    assert.equal(code, 0, stderr)
    return stdout
  }

  /** Calls a function of the actor `bank`. */
  async call(id: string, ...args: unknown[]): Promise<unknown> {
    const output = await this.greenroom('call', 'bank', id, ...args.map((one) => JSON.stringify(one)), '--json')
    return JSON.parse(output)
  }

  /** Starts the resident root, which takes shipped code. Disposal stops it as a service manager does. */
  async up(name: string): Promise<AsyncDisposable & { readonly address: string }> {
    const flags = ['--name', name, '--listen', '127.0.0.1:0', '--profile', 'lan', '--allow-code', '--json']
    const root = await this.start(this.#build.command, ['up', ...flags])
    await root.waitForLine(/^(\{.*)?\}$/, STEP_MS)
    const { addresses } = JSON.parse(root.stdout.join('\n')) as { addresses: string[] }
    return { address: addresses[0]!, [Symbol.asyncDispose]: async () => await stop(root) }
  }

  async deployments(): Promise<DeploymentRow[]> {
    return JSON.parse(await this.greenroom('deployments', '--json')) as DeploymentRow[]
  }

  async #run(args: string[]): Promise<Ran> {
    if (this.#build.release === undefined && !NEEDS_PROCESS.has(args[0]!)) return await this.#runInProcess(args)
    return await resultOf(await this.start(this.#build.command, args))
  }

  async #runInProcess(args: string[]): Promise<Ran> {
    const before = { cwd: process.cwd(), env: { ...process.env } }
    process.chdir(this.#project)
    Object.assign(process.env, this.#env)
    try {
      await using command = startInProcess(...args)
      command.endInput()
      return await resultOf(command)
    } finally {
      process.chdir(before.cwd)
      for (const name of Object.keys(this.#env)) delete process.env[name]
      Object.assign(process.env, before.env)
    }
  }
}

async function resultOf(command: Command | Program): Promise<Ran> {
  const { code } = await command.waitForExit(STEP_MS)
  return { code, stdout: command.stdout.join('\n'), stderr: command.stderr.join('\n') }
}

/** The stdout of a program that must succeed. */
export async function outputOf(program: Program): Promise<string> {
  const { code } = await program.waitForExit(STEP_MS)
  assert.equal(code, 0, program.stderr.join('\n'))
  return program.stdout.join('\n')
}

export async function stop(program: Program): Promise<void> {
  program.kill('SIGTERM')
  await program.waitForExit(STEP_MS)
}
