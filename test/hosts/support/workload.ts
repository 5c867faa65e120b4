import { readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { ProfileName } from '../../../discovery/records/profile.ts'
import { mountSmallDisk, type SmallDisk } from '../../discovery/rendezvous/support/small-disk.ts'
import { eventually } from '../../support/eventually.ts'
import { isAlive } from '../../support/process-watcher.ts'
import { type Program, startProgram } from '../../support/program.ts'
import type { Machines } from './machines.ts'
import { monotonic } from './monotonic.ts'
import type { Host } from './network.ts'
import { ARBITER_WORK } from './tenures.ts'
import { CLAIMS, only, type Report, type WorkloadPlan } from './workload-reports.ts'

const FILE = fileURLToPath(new URL('../fixtures/workload-program.ts', import.meta.url))

/** The roots, with the index of each one's host. Two share a host, so that one can see the other exit. */
export const ROOTS = [
  { name: 'a', host: 0, isElector: true },
  { name: 'b', host: 1, isElector: true },
  { name: 'c', host: 2, isElector: true },
  { name: 'd', host: 0, isElector: false },
  { name: 'e', host: 3, isElector: false },
] as const
/** The last host has only the outside observer. */
export const HOSTS = 5

export type Root = (typeof ROOTS)[number]

const NAMES = ROOTS.flatMap(({ name }) => [name, `${name}.child`]).toSorted()

/** Runs `workload-program.ts` on several hosts, and collects its reports. Each host has a small state disk. */
export class Workload implements AsyncDisposable {
  readonly machines: Machines
  readonly #disks = new Map<Host, SmallDisk>()
  readonly #programs: { readonly name: string; readonly program: Program; read: number }[] = []
  readonly #reports: Report[] = []
  readonly #killed = new Set<number>()

  constructor(machines: Machines) {
    this.machines = machines
  }

  get reports(): readonly Report[] {
    for (const entry of this.#programs) {
      for (const line of entry.program.stdout.slice(entry.read)) this.#reports.push(JSON.parse(line) as Report)
      entry.read = entry.program.stdout.length
    }
    return this.#reports
  }

  /** What the programs wrote to stderr, without the markers. */
  get log(): string[] {
    return this.#programs.flatMap(({ program }) => program.stderr.filter((line) => !/marker \d+$/.test(line)))
  }

  hostOf({ host }: Root): Host {
    return this.machines.hosts[host]!
  }

  diskOf(root: Root): SmallDisk {
    return this.#disks.get(this.hostOf(root))!
  }

  /** The latest process of an actor. */
  pidOf(name: string): number {
    return only(this.reports, 'ready').findLast((actor) => actor.name === name)!.pid
  }

  /** The root that last ran the arbiter's work. */
  arbiter(): Root | undefined {
    const work = only(this.reports, 'held').filter(({ name }) => name === ARBITER_WORK)
    const [name] =
      work
        .toSorted((a, b) => a.at - b.at)
        .at(-1)
        ?.holder.split(' ') ?? []
    return ROOTS.find((root) => root.name === name)
  }

  /** Starts a root, and waits for its child. */
  async start(root: Root, profile: ProfileName): Promise<void> {
    const host = this.hostOf(root)
    if (!this.#disks.has(host)) this.#disks.set(host, await mountSmallDisk(this.machines.env(host)['XDG_STATE_HOME']!))
    const options = {
      mesh: 'hosts',
      name: root.name,
      profile,
      history: true,
      listen: [this.#addressOf(root)],
      join: ROOTS.filter((other) => other !== root).map((other) => this.#addressOf(other)),
      arbiter: { quorum: ROOTS.filter(({ isElector }) => isElector).map(({ name }) => name) },
    }
    const program = await this.#run(root.name, host, { names: NAMES, options, isOutside: false })
    await program.waitForLine(`"name":"${root.name}.child"`, 30_000)
  }

  async startObserver(): Promise<void> {
    const options = { mesh: 'hosts', join: ROOTS.map((root) => this.#addressOf(root)) }
    await this.#run('observer', this.machines.hosts.at(-1)!, { names: [], options, isOutside: true })
  }

  /** Kills an actor, and waits until it and its child are gone. */
  async kill(name: string): Promise<void> {
    const pids = name.endsWith('.child') ? [this.pidOf(name)] : [this.pidOf(name), this.pidOf(`${name}.child`)]
    for (const pid of pids) this.#killed.add(pid)
    process.kill(pids[0]!, 'SIGKILL')
    await eventually(`${name} is gone`, () => !pids.some(isAlive))
  }

  /** Describes the processes that have ended although nobody killed them. */
  deaths(): string[] {
    return this.#living()
      .filter(({ pid }) => !isAlive(pid))
      .map(({ name, pid }) => `${name} (${pid}) has died`)
  }

  /** Describes what has not worked since a time. Calls from before it must have ended. */
  unhealed(since: number): string[] {
    const actors = this.#living()
    const members = actors.filter(({ name }) => name !== 'observer')
    const roots = members.filter(({ name }) => !name.endsWith('.child'))
    const recent = this.reports.filter(({ at }) => at > since)
    const views = roots.map(({ pid }) => only(recent, 'sees').findLast((view) => view.pid === pid))
    const [called, markers, held] = [only(recent, 'called'), only(recent, 'marker'), only(recent, 'held')]
    const ended = new Set(only(this.reports, 'called').map(({ pid, id }) => `${pid} ${id}`))
    const open = only(this.reports, 'calling').filter(({ pid, id, at }) => at <= since && !ended.has(`${pid} ${id}`))
    const problems: string[] = []
    const need = (holds: boolean, problem: string): void => {
      if (!holds) problems.push(problem)
    }

    for (const [i, view] of views.entries()) {
      need(view?.names.toSorted().join() === NAMES.join(), `${roots[i]!.name} sees ${view?.names.join()}`)
      const isAgreed = view?.arbiter === views[0]?.arbiter && roots.some(({ id }) => id === view?.arbiter)
      need(isAgreed, `${roots[i]!.name} has the arbiter ${view?.arbiter}`)
    }
    for (const name of [...CLAIMS, ARBITER_WORK]) {
      const tokens = new Set(held.filter((report) => report.name === name).map(({ token }) => token))
      need(tokens.size >= (name === ARBITER_WORK ? 1 : 2), `${name} has had ${tokens.size} holders`)
    }
    for (const { name, pid } of members) {
      for (const { to } of open.filter((call) => call.pid === pid)) problems.push(`a call of ${name} to ${to} hangs`)
      const reached = new Set(called.filter((call) => call.pid === pid && call.isAnswered).map(({ to }) => to))
      for (const to of NAMES) need(to === name || reached.has(to), `${name} has no answer from ${to}`)
    }
    for (const follower of actors.filter(({ name }) => !name.endsWith('.child'))) {
      for (const [stream, sources] of [['events', roots] as const, ['logs', members] as const]) {
        const heard = new Set(markers.filter((m) => m.pid === follower.pid && m.stream === stream).map((m) => m.source))
        for (const { name, id } of sources) need(heard.has(id), `${follower.name} gets no ${stream} of ${name}`)
      }
    }
    return problems
  }

  /** Waits until everything has worked once more. @param ms on an idle machine */
  async untilHealthy(ms: number): Promise<void> {
    const since = monotonic()
    let checkedAt = since
    let problems = ['nothing was checked']
    const isHealthy = (): boolean => {
      // A check reads all reports, and would take a core from the programs.
      if (monotonic() - checkedAt > 1_000) [problems, checkedAt] = [this.unhealed(since), monotonic()]
      if (problems.length > 0) throw new Error([...new Set(problems)].join('; '))
      return true
    }
    await eventually('the mesh is healthy', isHealthy, ms)
  }

  /** Waits until a claim is granted, which needs an arbiter whose grace period is over. @param ms on an idle machine */
  async untilGranted(ms: number): Promise<void> {
    const tokens = new Set(only(this.reports, 'held').map(({ token }) => token))
    let read = this.reports.length
    const isGranted = (): boolean => {
      const fresh = this.reports.slice(read)
      read += fresh.length
      return only(fresh, 'held').some(({ name, token }) => name !== ARBITER_WORK && !tokens.has(token))
    }
    await eventually('a claim is granted', isGranted, ms)
  }

  /** Stops the programs in order, and describes what is left of them. */
  async stop(): Promise<string[]> {
    const left: string[] = []
    const running = this.#programs.filter(({ program }) => !this.#killed.has(program.pid))
    for (const { program } of running) program.endInput()
    for (const { name, program } of running) {
      const { code, signal } = await program.waitForExit(30_000)
      if (code !== 0) left.push(`${name} exited with ${signal ?? code}`)
    }
    for (const { name, pid } of only(this.reports, 'ready')) if (isAlive(pid)) left.push(`${name} (${pid}) still runs`)
    for (const folder of [this.machines.directory, ...this.#disks.values().map(({ path }) => path)]) {
      const files = readdirSync(folder, { recursive: true, encoding: 'utf8' })
      // Entries of roots, sockets and temporary files.
      left.push(...files.filter((file) => /\/roots\/|\.sock$|\/\.\d+-\d*-[\da-f]+$/.test(file)))
    }
    return left
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const host of this.machines.hosts) this.machines.network.killProcesses(host)
    for (const disk of this.#disks.values()) await disk[Symbol.asyncDispose]()
  }

  #living(): { name: string; id: string; pid: number }[] {
    return only(this.reports, 'ready').filter(({ pid }) => !this.#killed.has(pid))
  }

  #addressOf(root: Root): string {
    return `/ip4/${this.hostOf(root).address}/tcp/${4001 + ROOTS.indexOf(root)}`
  }

  async #run(name: string, host: Host, plan: WorkloadPlan): Promise<Program> {
    const command = [...(this.#disks.get(host)?.command ?? []), ...host.command]
    const program = await startProgram(FILE, { args: [JSON.stringify(plan)], command, env: this.machines.env(host) })
    this.#programs.push({ name, program, read: 0 })
    await program.waitForLine('"ready"', 30_000)
    return program
  }
}
