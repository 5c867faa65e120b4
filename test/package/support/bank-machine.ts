import assert from 'node:assert/strict'
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { DeploymentRow } from '../../../deploy/status/deployment-rows.ts'
import { type Command, type Ran, startInProcess } from '../../cli/support/greenroom.ts'
import { eventually } from '../../support/eventually.ts'
import { fixtureScript, withComputedImport } from '../../support/fixture-source.ts'
import { type Program, startProgram } from '../../support/program.ts'
import type { Build } from './builds.ts'

const STEP_MS = 30_000
/** Each look joins the mesh, so looks without a pause would take the CPU from the hosts. */
const POLL_MS = 500

/** Other subcommands of this build run in the test's process, which spares a start. */
const NEEDS_PROCESS = new Set(['run', 'up'])

const bank = (edition: string): string =>
  fixtureScript(new URL('../fixtures/bank/bank.ts', import.meta.url)).replace('$EDITION', edition)

/** A machine of the mesh `studio` with one build installed, and a project that has `bank.js`. Run one command at a time. */
export class BankMachine {
  readonly #project: string
  readonly #env: Record<string, string>
  #build: Build

  constructor(home: string, build: Build) {
    this.#project = join(home, 'project')
    this.#build = build
    this.#env = { GREENROOM_MESH: 'studio', XDG_RUNTIME_DIR: join(home, 'run'), XDG_STATE_HOME: join(home, 'state') }
    mkdirSync(join(home, 'run'), { recursive: true, mode: 0o700 })
    mkdirSync(join(this.#project, 'node_modules'), { recursive: true })
    this.write('package.json', '{ "name": "bank", "type": "module" }')
    this.install(build)
    this.writeBank('one')
  }

  /** The flags with which a deploy does not wait for a trial. Release 0.3.0 has no trials. */
  get noTrial(): string[] {
    return this.#build.release === '0.3.0' ? [] : ['--trial', '0']
  }

  /** Replaces the installed build, and keeps every file that it has written. */
  install(build: Build): void {
    const link = join(this.#project, 'node_modules/greenroom')
    rmSync(link, { force: true })
    symlinkSync(build.folder, link)
    this.#build = build
  }

  /** Returns the file's path. */
  write(name: string, text: string): string {
    const file = join(this.#project, name)
    writeFileSync(file, text)
    return file
  }

  writeBank(edition: string): void {
    // Sources differ by host, and a computed import is not shipped.
    const isInstalled = this.#build.library === 'greenroom'
    this.write('bank.js', isInstalled ? bank(edition) : withComputedImport(bank(edition), 'process.env.BANK_LIBRARY'))
  }

  /** Starts a file of the project, or the command. */
  async start(file: string, args: readonly string[], env: Record<string, string> = {}): Promise<Program> {
    return await startProgram(file, {
      args,
      cwd: this.#project,
      fromModules: true,
      env: { ...this.#env, BANK_LIBRARY: this.#build.library, ...env },
    })
  }

  /** Runs a command that must succeed, and returns its stdout. */
  async greenroom(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.#run(args)
    assert.equal(code, 0, stderr)
    return stdout
  }

  /** Runs a command that must succeed, and returns its stderr. */
  async warningsOf(...args: string[]): Promise<string> {
    const { code, stderr } = await this.#run(args)
    assert.equal(code, 0, stderr)
    return stderr
  }

  /** Runs a command that must fail, and returns its stderr. */
  async failureOf(...args: string[]): Promise<string> {
    const { code, stderr } = await this.#run(args)
    assert.notEqual(code, 0)
    return stderr
  }

  /** Calls a function of the actor `bank`. */
  async call(id: string, ...args: unknown[]): Promise<unknown> {
    const output = await this.greenroom('call', 'bank', id, ...args.map((one) => JSON.stringify(one)), '--json')
    return JSON.parse(output)
  }

  /** Starts the resident root, which takes shipped code. Disposal stops it as a service manager does. */
  async up(name: string, env: Record<string, string> = {}): Promise<AsyncDisposable & { readonly address: string }> {
    const flags = ['--name', name, '--listen', '127.0.0.1:0', '--profile', 'lan', '--allow-code', '--json']
    const root = await this.start(this.#build.command, ['up', ...flags], env)
    await root.waitForLine(/^(\{.*)?\}$/, STEP_MS)
    const { addresses } = JSON.parse(root.stdout.join('\n')) as { addresses: string[] }
    return { address: addresses[0]!, [Symbol.asyncDispose]: async () => await stop(root) }
  }

  async deployments(): Promise<DeploymentRow[]> {
    return JSON.parse(await this.greenroom('deployments', '--json')) as DeploymentRow[]
  }

  async untilRunning(): Promise<void> {
    await poll('the deployment runs', async () => (await this.deployments())[0]?.state === 'running')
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

/** Waits for a condition that runs commands. */
export async function poll(what: string, condition: () => Promise<boolean>): Promise<void> {
  let looks = 0
  const afterPause = async (): Promise<boolean> => {
    if (looks > 0) await delay(POLL_MS)
    looks += 1
    return await condition()
  }
  await eventually(what, afterPause, STEP_MS)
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
