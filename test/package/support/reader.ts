// Types the commands of a page of the manual, each on the machine that its prompt names.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { hideFolder } from '../../hosts/support/hide-folder.ts'
import { type Machines, startMachines } from '../../hosts/support/machines.ts'
import type { Host } from '../../hosts/support/network.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { checkout, execute, shellEnvironment } from '../../support/installed.ts'
import { isAlive } from '../../support/process-watcher.ts'
import { within } from '../../support/within.ts'
import { untilPrinted } from './until-printed.ts'

/** Milliseconds for one command or wait on an idle machine. */
export const STEP_MS = 60_000

export interface Command {
  /** The name in the prompt. A bare `$` is the laptop. */
  readonly machine: string
  readonly line: string
  /** The output that the page shows below it. */
  readonly shown: string
}

/** A command that goes on in a terminal of its own. */
export interface Terminal {
  /** Its output so far. */
  readonly lines: readonly string[]
  waitForLine(pattern: RegExp): Promise<void>
  /** Presses Ctrl-C, and returns the exit code. */
  interrupt(): Promise<number | null>
}

export function readPage(path: string): string {
  return readFileSync(join(checkout, path), 'utf8')
}

/** The commands in the `console` blocks of a text, in order. */
export function commandsOf(text: string): Command[] {
  return [...text.matchAll(/^```console\n([^]*?)^```/gm)].flatMap(([, block = '']) =>
    [...block.matchAll(/^(\w*)\$ +(.*)\n((?:(?!\w*\$ ).*\n)*)/gm)].map(([, machine, line = '', shown = '']) => ({
      machine: machine || 'laptop',
      line,
      shown,
    })),
  )
}

/** A reader with a laptop that has the project, and other machines that have only the installed package. */
export class Reader implements Disposable {
  /** The variables that the reader has set, on every machine. */
  readonly variables: Record<string, string> = {}
  /** The shell functions that the reader has defined. */
  functions = ''
  /** The laptop's working directory. */
  folder: string
  readonly #machines: Machines
  readonly #names: readonly string[]
  readonly #project: string
  readonly #bare: string

  /** @param bare a folder with greenroom installed, for the machines other than the laptop */
  constructor(names: readonly string[], project: string, bare: string) {
    this.#machines = startMachines(names.length)
    this.#names = names
    this.#project = project
    this.#bare = bare
    this.folder = project
  }

  get directory(): string {
    return this.#machines.directory
  }

  host(name: string): Host {
    const host = this.#machines.hosts[this.#names.indexOf(name)]
    if (host === undefined) throw new Error(`the reader has no machine called ${name}`)
    return host
  }

  /** Runs a command to its end, and returns its stdout. */
  async type(command: Omit<Command, 'shown'>, variables: NodeJS.ProcessEnv = {}): Promise<string> {
    const { program, args, cwd, env } = this.#shell(command)
    return await execute(program, args, cwd, { timeout: deadline(STEP_MS), env: { ...env, ...variables } })
  }

  /** Runs a command, which must print what the page shows. */
  async expectShown(command: Command): Promise<void> {
    assert.equal(await this.type(command), command.shown)
  }

  /** Repeats a plain `greenroom` command until it prints a line that matches. */
  async repeatUntil({ machine, line }: Command, pattern: RegExp): Promise<void> {
    await untilPrinted(this.#machines, this.host(machine), line.split(' ').slice(1), pattern)
  }

  /** Starts a command. At the latest, it ends with its machine. */
  start(command: Omit<Command, 'shown'>): Terminal {
    const { program, args, cwd, env } = this.#shell(command)
    const child = spawn(program, args, { cwd, env: { ...shellEnvironment(), ...env }, detached: true })
    const closed = once(child, 'close')
    const lines: string[] = []
    for (const input of [child.stdout, child.stderr]) createInterface({ input }).on('line', (line) => lines.push(line))
    return {
      lines,
      async waitForLine(pattern) {
        const isOver = (): boolean => child.exitCode !== null || lines.some((line) => pattern.test(line))
        await eventually(`${command.line} prints ${pattern}`, isOver, STEP_MS)
        if (child.exitCode !== null) throw new Error(`${command.line} has ended:\n${lines.join('\n')}`)
      },
      async interrupt() {
        process.kill(-child.pid!, 'SIGINT')
        await within(`the end of ${command.line}`, closed, STEP_MS)
        return child.exitCode
      },
    }
  }

  /** Sends SIGKILL to every process of a machine. */
  async kill(name: string): Promise<void> {
    this.#machines.network.killProcesses(this.host(name))
    await eventually(`${name} is empty`, () => this.isEmpty(name))
  }

  /** Whether no process runs on a machine. */
  isEmpty(name: string): boolean {
    return !this.#machines.network.pidsOn(this.host(name)).some(isAlive)
  }

  [Symbol.dispose](): void {
    this.#machines[Symbol.dispose]()
  }

  #shell({ machine, line }: Omit<Command, 'shown'>): {
    program: string
    args: string[]
    cwd: string
    env: NodeJS.ProcessEnv
  } {
    const host = this.host(machine)
    const isLaptop = machine === 'laptop'
    // The machines have no name server.
    const names = new RegExp(`\\b(?:${this.#names.join('|')})(?=:\\d)`, 'g')
    const addressed = line.replaceAll(names, (name) => this.host(name).address)
    const path = `${isLaptop ? this.#project : this.#bare}/node_modules/.bin:$PATH`
    // Without the shell in between, the command's own exit code arrives after Ctrl-C.
    const needsShell = /^on |\n/.test(line)
    const script = `export PATH="${path}"\n${this.functions}\n${needsShell ? '' : 'exec env '}${addressed}`
    const [program, ...args] = [...host.command, ...(isLaptop ? [] : hideFolder(this.#project)), 'sh', '-c', script]
    const env = { ...this.#machines.env(host), ...this.variables, npm_config_update_notifier: 'false' }
    return { program, args, cwd: isLaptop ? this.folder : this.directory, env }
  }
}

/** The commands of a page that have not been typed yet. */
export class Script {
  readonly left: Command[]

  constructor(text: string) {
    this.left = commandsOf(text)
  }

  /** Takes the next command. @throws Error if it does not contain `part`, so that no test leaves one out */
  next(part: string): Command {
    const command = this.left.shift()
    if (command?.line.includes(part) !== true) throw new Error(`expected '${part}', but the page has ${command?.line}`)
    return command
  }
}
