// Replicas of fixtures/tree.ts in real processes, each with its own link to PostgreSQL, and their witness.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { appendFileSync, closeSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../../support/eventually.ts'
import type { Postgres } from '../../support/postgres.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { startTcpProxy, type TcpProxy } from '../../support/tcp-proxy.ts'
import { within } from '../../support/within.ts'
import { type Plan, resultText } from './fixtures/tree.ts'
import { WITHOUT_AUDITS } from './support.ts'
import type { Mark, TreeEvent } from './tree-laws.ts'
import { PATIENCE_MS, type Trees } from './trees.ts'

export const MESH = 'trees'
const REPLICA = new URL('fixtures/tree-replica.ts', import.meta.url)
const MAX_HELD_STEPS = 200

export interface Replica {
  readonly name: string
  readonly program: Program
  readonly link: TcpProxy
}

/** Steps that wait at a gate. Each then calls an entity and returns a large result, and another step follows. */
interface HeldSteps {
  /** A text that only the commits of their results contain. */
  readonly resultText: string
  /** Opens the gate, and waits for the end of their runs. */
  finish(): Promise<void>
}

export class TreeSite implements AsyncDisposable {
  readonly trees: Trees
  /** Those that have joined, and were not stopped. */
  replicas: readonly Replica[] = []
  /** Of the workflow's code, for the replicas that start from now on. */
  version = 0
  postgres: Postgres
  readonly #folder: string
  readonly #witness: string
  readonly #resources = new AsyncDisposableStack()
  readonly #reader: number
  readonly #events: TreeEvent[] = []
  #partialLine = ''
  #loaded = 0

  constructor(trees: Trees, postgres: Postgres, folder: string) {
    this.trees = trees
    this.postgres = postgres
    this.#folder = folder
    this.#witness = join(folder, 'events.jsonl')
    this.#reader = this.#resources.adopt(openSync(this.#witness, 'w+'), closeSync)
  }

  /** All events so far. It reads only the new ones, because waits poll it. */
  events(): readonly TreeEvent[] {
    const lines = (this.#partialLine + readFileSync(this.#reader, 'utf8')).split('\n')
    this.#partialLine = lines.pop()!
    for (const line of lines) this.#events.push(JSON.parse(line) as TreeEvent)
    return this.#events
  }

  mark(type: Mark, replicas: readonly Pick<Replica, 'name'>[]): void {
    for (const { name } of replicas)
      appendFileSync(this.#witness, `${JSON.stringify({ type, replica: name, at: Date.now() })}\n`)
  }

  /** Starts a replica's process, which waits for `join`. */
  async load(): Promise<Replica> {
    const name = `replica ${this.#loaded++}`
    const link = this.#resources.use(await startTcpProxy(this.postgres.port))
    const args = [MESH, name, `${this.version}`, this.#witness, link.through(this.postgres.url)]
    const program = this.#resources.use(await startProgram(REPLICA, { args, nodeArgs: WITHOUT_AUDITS }))
    await program.waitForLine('loaded', 30_000)
    return { name, program, link }
  }

  async join(replica: Replica): Promise<void> {
    replica.program.type('join')
    await replica.program.waitForLine(/^ready$/, 30_000)
    this.replicas = [...this.replicas, replica]
  }

  async start(): Promise<void> {
    await this.join(await this.load())
  }

  async stop(replica: Replica, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    this.replicas = this.replicas.filter((other) => other !== replica)
    this.mark('unhealthy', [replica])
    if (signal === 'SIGKILL') this.mark('suspect', [replica])
    replica.program.kill(signal)
    await replica.program.waitForExit(30_000)
  }

  /** Plants trees whose steps last as long as the fault needs: at least `count`, and one on each of `replicas`. */
  async holdSteps(count = 1, replicas = this.replicas): Promise<HeldSteps> {
    const gate = join(this.#folder, randomUUID())
    const plan: Plan = [
      { type: 'step', ms: 0, gate, calls: true, isLarge: true },
      { type: 'step', ms: 0, calls: true },
    ]
    const keys: string[] = []
    const idle = new Set(replicas.map(({ name }) => name))
    while (idle.size > 0 || keys.length < count) {
      assert.ok(keys.length < MAX_HELD_STEPS, `${[...idle].join()} gets no runs`)
      const key = await this.trees.plant(plan)
      keys.push(key)
      const begin = await this.untilEvent(
        `${key} waits`,
        (one) => one.type === 'begin' && one.key === key && one.place === 0,
      )
      idle.delete(begin.replica)
    }
    const finish = async (): Promise<void> => {
      writeFileSync(gate, '')
      await within('the runs of the held steps', Promise.all(keys.map((key) => this.trees.follow(key))), PATIENCE_MS)
    }
    return { resultText: resultText(gate), finish }
  }

  async untilEvent(what: string, matches: (event: TreeEvent) => boolean): Promise<TreeEvent> {
    return (await eventually(what, () => this.events().findLast(matches), PATIENCE_MS))!
  }

  /** Leads all links to another server, which ends with the site. */
  moveStore(postgres: Postgres): void {
    this.postgres = this.#resources.use(postgres)
    for (const { link } of this.replicas) link.moveTo(postgres.port)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#resources.disposeAsync()
  }
}
