// A mesh of real roots from the installed package, each in a network namespace with files of its own.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { ProfileName } from '../../../discovery/records/profile.ts'
import { mapConcurrently } from '../../../node/async/map-concurrently.ts'
import { fixtureScript } from '../../support/fixture-source.ts'
import { execute, newProject, shellEnvironment } from '../../support/installed.ts'
import { type Postgres, startPostgres } from '../../support/postgres.ts'
import type { RootCommands } from './root-commands.ts'
import { type Host, makeNetwork, type Network } from './network.ts'

/** The options of `greenroom up --allow-code`. */
const AS_UP = { history: true, allowCode: true }
/** The router's address on the link to the first host. */
const ROUTER = '198.18.1.1'
const PACKAGE = 'node_modules/greenroom'
const COMMAND = `${PACKAGE}/dist/cli/index.js`

type Answer = { readonly id: number; readonly value?: unknown; readonly error?: string }

/** Puts the program of a {@link Root} into a project that has greenroom. */
export function writeRootProgram(project: string): void {
  for (const name of ['root', 'shop']) {
    const fixture = new URL(`../fixtures/many-roots/${name}.ts`, import.meta.url)
    writeFileSync(join(project, `${name}.js`), fixtureScript(fixture))
  }
}

/** One of the roots. */
export class Root {
  readonly name: string
  readonly host: Host
  readonly env: Record<string, string>
  readonly exited: Promise<unknown>
  /** What it has logged. */
  stderr = ''
  readonly #child: ChildProcess
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>()
  #lastId = 0

  constructor(project: string, host: Host, env: Record<string, string>, options: object) {
    this.name = `root-${host.number}`
    this.host = host
    this.env = env
    const all = { name: this.name, listen: [`${host.address}:4001`], ...options }
    const [command, ...args] = [...host.command, process.execPath, 'root.js', JSON.stringify(all)]
    this.#child = spawn(command, args, {
      cwd: project,
      env: { ...shellEnvironment(), ...env },
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    })
    this.#child.stderr!.on('data', (data) => {
      this.stderr += String(data)
    })
    this.#child.on('message', (answer: Answer) => this.#onAnswer(answer))
    this.exited = once(this.#child, 'exit').then(() => {
      for (const { reject } of this.#waiting.values()) reject(new Error(`${this.name} has ended: ${this.stderr}`))
    })
  }

  get pid(): number {
    return this.#child.pid!
  }

  kill(): void {
    this.#child.kill('SIGKILL')
  }

  /** Stops the process for a while. The root then considers itself short of CPU time. */
  async stall(ms: number): Promise<void> {
    this.#child.kill('SIGSTOP')
    await delay(ms)
    this.#child.kill('SIGCONT')
  }

  async ready(): Promise<void> {
    await this.#answer(0)
  }

  async ask<C extends keyof RootCommands>(
    command: C,
    ...args: Parameters<RootCommands[C]>
  ): Promise<ReturnType<RootCommands[C]>> {
    this.#lastId += 1
    this.#child.send({ id: this.#lastId, command, args })
    return (await this.#answer(this.#lastId)) as ReturnType<RootCommands[C]>
  }

  async #answer(id: number): Promise<unknown> {
    const answer = Promise.withResolvers<unknown>()
    this.#waiting.set(id, answer)
    return await answer.promise
  }

  #onAnswer({ id, value, error }: Answer): void {
    const answer = this.#waiting.get(id)!
    this.#waiting.delete(id)
    if (error === undefined) answer.resolve(value)
    else answer.reject(new Error(`${this.name}: ${error}`))
  }
}

/** The first root is the seed of the others. It needs root on Linux. */
export class ManyRoots implements AsyncDisposable {
  /** The living roots, the oldest first. */
  roots: Root[] = []
  /** Set it before the first root starts. */
  profile: ProfileName = 'lan'
  readonly network: Network
  readonly #project: string
  readonly #database: Postgres
  readonly #stack: AsyncDisposableStack
  readonly #home: string
  readonly #wronglyRemoved = new Map<string, string>()

  /**
   * Makes the hosts and the database, but starts no root.
   *
   * @param build the folder of a compiled package, which replaces the installed one
   */
  static async open(hosts: number, build?: string): Promise<ManyRoots> {
    await using stack = new AsyncDisposableStack()
    const project = await newProject({ manifest: { name: 'shop', type: 'module' }, packages: ['pg@8.23.1'] })
    const home = mkdtempSync(join(tmpdir(), 'greenroom-roots-'))
    for (const folder of [project, home]) stack.defer(() => rmSync(folder, { recursive: true, force: true }))
    if (build !== undefined) {
      rmSync(join(project, PACKAGE), { recursive: true })
      symlinkSync(build, join(project, PACKAGE))
    }
    writeRootProgram(project)
    writeFileSync(join(home, 'secret'), 'ab'.repeat(32), { mode: 0o600 })
    const network = stack.use(makeNetwork(hosts))
    const database = stack.use(await startPostgres({ address: ROUTER, namespace: network.router, fsync: false }))
    return new ManyRoots(project, home, network, database, stack.move())
  }

  private constructor(
    project: string,
    home: string,
    network: Network,
    database: Postgres,
    stack: AsyncDisposableStack,
  ) {
    this.#project = project
    this.#home = home
    this.network = network
    this.#database = database
    this.#stack = stack
  }

  /**
   * Starts a root on each host that has none yet, and waits until each knows all.
   *
   * @param codeHosts how many of the oldest keep a history and accept code
   * @param upTo the number of the last host
   */
  async start(codeHosts = 10, { atOnce = 1, upTo = Infinity } = {}): Promise<void> {
    const { hosts } = this.network
    const seed = hosts[0]!
    if (this.roots.length === 0) await this.#startOn(seed, AS_UP)
    await mapConcurrently(hosts.slice(this.roots.length, upTo), atOnce, async (host) => {
      await this.#startOn(host, { join: [`${seed.address}:4001`], ...(host.number <= codeHosts && AS_UP) })
    })
    await this.untilAgreed()
  }

  /** Starts a root on the next host, and waits until it knows all others. */
  async add(): Promise<Root> {
    const { hosts } = this.network
    await this.#startOn(hosts[this.roots.length]!, { join: [`${hosts[0]!.address}:4001`] })
    const names = this.roots.map(({ name }) => name)
    const root = this.roots.at(-1)!
    await root.ask('untilRoots', names)
    return root
  }

  async askAll<C extends keyof RootCommands>(
    command: C,
    ...args: Parameters<RootCommands[C]>
  ): Promise<ReturnType<RootCommands[C]>[]> {
    return await Promise.all(this.roots.map(async (root) => await root.ask(command, ...args)))
  }

  /** Waits until each root lists exactly the living ones. */
  async untilAgreed(): Promise<void> {
    const names = this.roots.map(({ name }) => name)
    await this.askAll('untilRoots', names)
  }

  seedConnections(): number {
    return this.roots[0]!.host.traffic().connections
  }

  /** The TCP connections of all hosts, as a share of all their pairs. */
  connectedShare(): number {
    const ends = this.roots.reduce((sum, { host }) => sum + host.traffic().connections, 0)
    return ends / (this.roots.length * (this.roots.length - 1))
  }

  /** Deploys the shop, which is a service and has entities. The command runs on the first of the hosts. */
  async deploy(on: readonly Root[]): Promise<void> {
    const names = on.map(({ name }) => name)
    await this.greenroom(on[0]!, 'deploy', 'shop.js', '--on', ...names, '--group', 'shops', '--trial', '0')
  }

  /** Runs the command on a root's host, and returns its output. */
  async greenroom({ host, env }: Root, ...args: string[]): Promise<string> {
    const [command = '', ...rest] = [...host.command, process.execPath, COMMAND, ...args]
    return await execute(command, rest, this.#project, { env })
  }

  /** Kills these roots at once, and returns the `performance.now()` of that moment. */
  async kill(doomed: readonly Root[]): Promise<number> {
    await this.#noteRemovals()
    this.roots = this.roots.filter((root) => !doomed.includes(root))
    const killedAt = performance.now()
    for (const root of doomed) root.kill()
    await Promise.all(doomed.map(({ exited }) => exited))
    return killedAt
  }

  /** The roots that any root has removed from its registry while they lived, each with the cause and its log. */
  async wronglyRemoved(): Promise<string[]> {
    await this.#noteRemovals()
    return [...this.#wronglyRemoved.values()]
  }

  async #noteRemovals(): Promise<void> {
    const removed = new Map((await this.askAll('removed')).flat())
    for (const { name, stderr } of this.roots)
      if (removed.has(name)) this.#wronglyRemoved.set(name, `${name}: ${removed.get(name)}\n${stderr}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // Listing the processes of each host is too slow while they all run.
    for (const root of this.roots) root.kill()
    await Promise.all(this.roots.map(({ exited }) => exited))
    await this.#stack.disposeAsync()
  }

  async #startOn(host: Host, options: object): Promise<void> {
    const own = join(this.#home, String(host.number))
    mkdirSync(own, { mode: 0o700 })
    const env = {
      XDG_RUNTIME_DIR: own,
      XDG_STATE_HOME: own,
      GREENROOM_MESH: 'many',
      GREENROOM_SECRET_FILE: join(this.#home, 'secret'),
      GREENROOM_STORE: this.#database.url,
    }
    const root = new Root(this.#project, host, env, { profile: this.profile, ...options })
    this.roots.push(root)
    await root.ready()
  }
}
