// The bank on three hosts, deployed with the installed package. Two more have PostgreSQL and its standby.
import { readFileSync, writeFileSync } from 'node:fs'
import { mkdtemp, realpath, rename } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import type { StoredTimer } from '../../../../durable/store/store.ts'
import { DUE_BOUNDS } from '../../../../durable/store/timer-status.ts'
import { block, type Verdict } from '../../../hosts/support/firewall.ts'
import { freeze } from '../../../hosts/support/routes.ts'
import { CodeHosts, STEP_MS } from '../../../package/support/code-hosts.ts'
import { between, pick, type Rng, seeded, shuffled } from '../../../simulator/rng.ts'
import { eventually } from '../../../support/eventually.ts'
import { newProject } from '../../../support/installed.ts'
import { isAlive } from '../../../support/process-watcher.ts'
import { type Program, startProgram } from '../../../support/program.ts'
import type { Run } from '../fixtures/bills.ts'
import type { Books, Call } from '../fixtures/teller.ts'
import { Database, type Route, TABLES } from './database.ts'
import { bookedTimers, hasRunSince, lastAttemptOf, type TimerHistory } from './timer-audit.ts'

const HOSTS = ['alpha', 'beta', 'gamma']
const SERVERS = ['database1', 'database2'] as const
const FILES = [
  '../fixtures/accounts.ts',
  '../fixtures/bills.ts',
  '../fixtures/teller.ts',
  '../fixtures/teller-program.ts',
  '../../../simulator/rng.ts',
  '../../../hosts/support/monotonic.ts',
]
/** Results between two faults. */
const RECOVERED = 60

/** Returns the folder whose `app` is the bank's project. The caller removes it. */
export async function newBankProject(): Promise<string> {
  const workspace = await realpath(await mkdtemp(join(tmpdir(), 'greenroom-bank-')))
  await rename(
    await newProject({ manifest: { name: 'bank', type: 'module' }, packages: ['pg@8.23.1'] }),
    join(workspace, 'app'),
  )
  for (const file of FILES) {
    const source = readFileSync(new URL(file, import.meta.url), 'utf8')
      .replaceAll(/'(\.\.\/)+index\.ts'/g, "'greenroom'")
      .replaceAll(/'\.\.\/[\w./]*\//g, "'./")
    writeFileSync(join(workspace, 'app', basename(file)), source)
  }
  return workspace
}

export interface Setup {
  readonly workspace: string
  readonly bare: string
  readonly seed: number
  readonly route: Route
  /** The shortest and the longest fault. */
  readonly faultMs: readonly [number, number]
  /** Turns the database's URL into the store's. */
  readonly store?: (database: string) => string
}

interface Strike {
  readonly name: string
  readonly ms: number
  readonly verdict: Verdict
  readonly table: string
}

export type Fault = keyof Bank['faults']

/** All of it ends with the test. The seed fixes the orders and the faults, not the scheduling. */
export class Bank {
  /** Each fault that was seen to take place. */
  readonly happened: string[] = []
  /** Each resolves only if it has taken place. */
  readonly faults = {
    'kill an actor': async ({ name }: Strike): Promise<void> => {
      const pid = await this.#actorOn(name)
      process.kill(pid, 'SIGKILL')
      await eventually(`the actor on ${name} is replaced`, async () => (await this.#actorOn(name)) !== pid, STEP_MS)
    },
    'kill a host': async ({ name, ms }: Strike): Promise<void> => {
      const { network } = this.#hosts.machines
      network.killProcesses(this.#hosts.host(name))
      await eventually(`${name} is empty`, () => !network.pidsOn(this.#hosts.host(name)).some(isAlive))
      await delay(ms / 2)
      await this.#up(name)
      await this.#startTellers(name)
    },
    'freeze an actor': async ({ name, ms }: Strike): Promise<void> => await freezeFor(await this.#actorOn(name), ms),
    'freeze a root': async ({ name, ms }: Strike): Promise<void> => await freezeFor(this.#roots.get(name)!.pid, ms),
    deploy: async (): Promise<void> => await this.#redeploy(this.#deployed.version),
    'deploy another schedule, to a canary first': async ({ name }: Strike): Promise<void> => {
      await this.#deploy(this.#deployed.version + 1, [name])
      await this.#untilRecovered()
      await this.#redeploy(this.#deployed.version + 1)
    },
    'restart the primary': async ({ ms }: Strike): Promise<void> => await this.#database.restartPrimary(ms / 2),
    'restart the standby': async ({ ms }: Strike): Promise<void> => await this.#database.restartStandby(ms),
    'fail over': async ({ ms }: Strike): Promise<void> => await this.#database.failOver(ms / 2),
    'fail over after a restart without the standby': async ({ ms }: Strike): Promise<void> =>
      await this.#database.failOverAfterLoneRestart(ms / 2),
    'depose a running primary': async ({ ms }: Strike): Promise<void> => await this.#database.depose(ms),
    'lock a table': async ({ table, ms }: Strike): Promise<void> => await this.#database.lock(table, ms),
    'cut a host from the others': async (strike: Strike): Promise<void> =>
      await this.#cut(
        strike,
        HOSTS.filter((other) => other !== strike.name),
      ),
    'cut a host from the database': async (strike: Strike): Promise<void> => await this.#cut(strike, SERVERS),
  }

  readonly #hosts: CodeHosts
  readonly #random: Rng
  readonly #faultMs: Setup['faultMs']
  readonly #app: string
  readonly #journal: string
  readonly #runs: string
  readonly #roots = new Map<string, Program>()
  readonly #tellers = new Map<string, Program>()
  #database!: Database
  #store = ''
  #shifts = 0
  #deployed = { version: 0, at: 0 }

  private constructor(setup: Setup) {
    this.#hosts = new CodeHosts([...HOSTS, ...SERVERS], setup)
    this.#random = seeded(setup.seed)
    this.#faultMs = setup.faultMs
    this.#app = join(setup.workspace, 'app')
    this.#journal = join(this.#hosts.machines.directory, 'calls')
    this.#runs = join(this.#hosts.machines.directory, 'runs')
    writeFileSync(this.#journal, '')
  }

  static async open(setup: Setup): Promise<Bank> {
    const bank = new Bank(setup)
    const hosts = bank.#hosts
    bank.#database = await Database.start(hosts.machines.network.router, hosts.host(SERVERS[0]), hosts.host(SERVERS[1]))
    const url = bank.#database.urlFor(setup.route)
    bank.#store = setup.store?.(url) ?? url
    for (const name of HOSTS) await bank.#up(name)
    await bank.#deploy(0)
    for (const name of HOSTS) await bank.#startTellers(name)
    return bank
  }

  /** Injects each fault once, in a random order, and waits for calls to succeed between them. */
  async round(faults = Object.keys(this.faults) as Fault[]): Promise<void> {
    const cuts = faults.filter((fault) => fault.startsWith('cut'))
    for (const fault of shuffled(this.#random, faults)) {
      await this.#untilRecovered()
      // A partition may overlap a kill, a freeze or a failover. A rollout would rightly fail in one.
      const overlaps =
        /^(freeze|kill an actor|restart|fail over$)/.test(fault) && cuts.length > 0 && this.#random() < 0.5
      await Promise.all([fault, ...(overlaps ? [pick(this.#random, cuts)!] : [])].map((one) => this.#inject(one)))
    }
    await this.#untilRecovered()
  }

  /** All runs of the bills so far, committed or not. */
  runs(): Run[] {
    return readRecords<Run>(this.#runs, /"}$/)
  }

  /** Stops the tellers, and waits for the last commit, send and timer. */
  async close(): Promise<{ calls: Call[]; books: Books; timers: TimerHistory }> {
    for (const teller of this.#tellers.values()) teller.endInput()
    for (const teller of this.#tellers.values())
      if ((await teller.waitForExit(STEP_MS)).code !== 0)
        throw new Error(`a teller failed: ${teller.stderr.join('\n')}`)
    // A commit that a partition has held up could still arrive while the books are read.
    const { primary } = this.#database
    await primary.sql("select pg_terminate_backend(pid, 5000) from pg_stat_activity where usename = 'greenroom'")
    const calmAt = Date.now()
    const timersWhere = async (condition: string): Promise<unknown[]> =>
      await primary.sql(`select * from greenroom.timers where ${condition}`)
    const isSettled = async (): Promise<boolean> => (await timersWhere(`due < ${DUE_BOUNDS.lastParked}`)).length === 0
    await eventually('all sends and timers have ended', isSettled, STEP_MS)
    const books = (await eventually('the schedule still runs', () => this.#booksWithTickSince(calmAt), STEP_MS))!
    const calls = [...new Map(readRecords<Call>(this.#journal, /(\d|})}$/).map((call) => [call.serial, call])).values()]
    const parked = ((await timersWhere(`due = ${DUE_BOUNDS.lastParked}`)) as StoredTimer[]).map(lastAttemptOf)
    const runs = this.runs()
    return { calls, books, timers: { ...bookedTimers(calls, books), runs, parked, deployed: this.#deployed, calmAt } }
  }

  async #booksWithTickSince(time: number): Promise<Books | undefined> {
    const books = JSON.parse(await this.#hosts.greenroom('run', 'teller-program.ts')) as Books
    return hasRunSince(books.ledgers['tick']?.ticks ?? [], time) ? books : undefined
  }

  async #inject(fault: Fault): Promise<void> {
    const strike: Strike = {
      name: pick(this.#random, HOSTS)!,
      ms: Math.round(between(this.#random, ...this.#faultMs)),
      verdict: pick(this.#random, ['drop', 'drop', 'reject with tcp reset'] as const)!,
      table: pick(this.#random, TABLES)!,
    }
    try {
      await this.faults[fault](strike)
    } catch (cause) {
      throw new Error(`'${fault}' failed with ${JSON.stringify(strike)}, after: ${this.happened.join(', ')}`, { cause })
    }
    this.happened.push(fault)
  }

  async #cut({ name, ms, verdict }: Strike, from: readonly string[]): Promise<void> {
    const others = from.map((other) => this.#hosts.host(other))
    using cut = block(this.#hosts.machines.network.router, this.#hosts.host(name), others, verdict)
    await eventually('the firewall has stopped a packet', cut.hasBegun, STEP_MS)
    await delay(ms)
  }

  async #untilRecovered(): Promise<void> {
    const results = (): number => readFileSync(this.#journal, 'latin1').split('"returned"').length
    const goal = results() + RECOVERED
    await eventually(
      `calls succeed after: ${this.happened.join(', ')}`,
      async () => {
        await delay(500)
        return results() >= goal
      },
      STEP_MS,
    )
  }

  async #up(name: string): Promise<void> {
    this.#roots.set(name, await this.#hosts.up(name, { env: { GREENROOM_STORE: this.#store, BANK_RUNS: this.#runs } }))
  }

  async #redeploy(version: number): Promise<void> {
    const before = await Promise.all(HOSTS.map((name) => this.#actorOn(name)))
    await this.#deploy(version)
    await eventually('the old actors have ended', () => !before.some(isAlive), STEP_MS)
    if (version !== this.#deployed.version) this.#deployed = { version, at: Date.now() }
  }

  /** @param version chooses the schedule. The code changes in any case. */
  async #deploy(version: number, hosts: readonly string[] = HOSTS): Promise<void> {
    const file = join(this.#app, 'bills.ts')
    const source = readFileSync(file, 'utf8').replace(/VERSION = \d+/, `VERSION = ${version}`)
    writeFileSync(file, `${source}// Another deploy.\n`)
    await eventually(
      'the laptop sees all hosts',
      async () => {
        const members = await this.#hosts.greenroom('members')
        return HOSTS.every((name) => members.includes(name))
      },
      STEP_MS,
    )
    await this.#hosts.greenroom('deploy', 'accounts.ts', '--trial', '0', '--on', ...hosts)
  }

  async #startTellers(name: string): Promise<void> {
    const host = this.#hosts.host(name)
    const tellers = await startProgram('teller-program.ts', {
      args: [`${name}${++this.#shifts}`, String(Math.floor(this.#random() * 2 ** 31)), this.#journal],
      cwd: this.#app,
      command: host.command,
      env: { ...this.#hosts.machines.env(host), GREENROOM_MESH: 'studio' },
      fromModules: true,
    })
    this.#tellers.set(name, tellers)
    await tellers.waitForLine('working', STEP_MS)
  }

  /** The process of the deployed actor, which is the third on its host, apart from the shell that watches its root. */
  async #actorOn(name: string): Promise<number> {
    const known = [this.#roots.get(name)?.pid, this.#tellers.get(name)?.pid]
    const others = (): number[] =>
      this.#hosts.machines.network
        .pidsOn(this.#hosts.host(name))
        .filter((pid) => !known.includes(pid) && !isWatcher(pid))
    return (await eventually(
      `one actor runs on ${name}`,
      () => [others()].find(({ length }) => length === 1),
      STEP_MS,
    ))![0]!
  }
}

/** @param ending of a whole line, because a kill may cut one short */
function readRecords<T>(file: string, ending: RegExp): T[] {
  const lines = readFileSync(file, 'utf8').split('\n')
  return lines.filter((line) => ending.test(line)).map((line) => JSON.parse(line) as T)
}

/** @throws if the process has just ended */
function isWatcher(pid: number): boolean {
  return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('greenroom-watcher')
}

async function freezeFor(pid: number, ms: number): Promise<void> {
  using _ = freeze(pid)
  await eventually('the process is stopped', () => /\) T /.test(readFileSync(`/proc/${pid}/stat`, 'utf8')))
  await delay(ms)
}
