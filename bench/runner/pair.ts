import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { Command, Reading, Reply } from '../driver.ts'

/** The systems under test: greenroom, greenroom without its fast path, a large mesh, several hosts, and the floors. */
export const PAIRS = {
  greenroom: { file: '../greenroom.ts', env: {} },
  embedded: { file: '../greenroom.ts', env: { GREENROOM_BUSY_POLL: 'off', GREENROOM_EARLY_GC: 'off' } },
  stock: { file: '../greenroom.ts', env: { GREENROOM_FAST_PATH: 'off' } },
  metrics: { file: '../greenroom.ts', env: { GREENROOM_BENCH_METRICS: '127.0.0.1:0' } },
  unmetered: { file: '../greenroom.ts', env: {} },
  mesh: { file: '../mesh/mesh.ts', env: {} },
  roots: { file: '../many-roots/roots.ts', env: {} },
  hosts: { file: '../hosts/hosts.ts', env: {} },
  topic: { file: '../topic/topic.ts', env: {} },
  pool: { file: '../pool/pool.ts', env: {} },
  'far-pool': { file: '../pool/far-pool.ts', env: {} },
  service: { file: '../service/service.ts', env: {} },
  ship: { file: '../ship/ship.ts', env: {} },
  deploy: { file: '../deploy/deploy.ts', env: {} },
  start: { file: '../start/start.ts', env: {} },
  entity: { file: '../entity/entity.ts', env: {} },
  costs: { file: '../entity/query-costs.ts', env: {} },
  queries: { file: '../entity/queries.ts', env: {} },
  workflows: { file: '../entity/workflows.ts', env: {} },
  jobs: { file: '../entity/jobs/jobs.ts', env: {} },
  sends: { file: '../entity/sends.ts', env: {} },
  pages: { file: '../pages/pages.ts', env: {} },
  libp2p: { file: '../floors/libp2p.ts', env: {} },
  tcp: { file: '../floors/tcp.ts', env: {} },
  tls: { file: '../floors/tls.ts', env: {} },
  ipc: { file: '../floors/ipc.ts', env: {} },
} as const

export type PairName = keyof typeof PAIRS

/** Timeout for a pair's start and for each command. One round of all job queues can take ten minutes. */
const TIMEOUT_MS = 30 * 60_000
/** Time that a disconnected pair has to exit before it is killed. `ship` has many files to remove. */
const END_MS = 60_000

/** A caller and a callee process under test, controlled through the caller's IPC channel. */
export class Pair implements AsyncDisposable {
  readonly name: PairName
  readonly #driver: ChildProcess
  readonly #exited: Promise<unknown>

  private constructor(name: PairName, driver: ChildProcess) {
    this.name = name
    this.#driver = driver
    this.#exited = once(driver, 'exit')
  }

  /** @param added extra environment variables for both processes */
  static async start(name: PairName, added: Readonly<Record<string, string>> = {}): Promise<Pair> {
    const { file, env } = PAIRS[name]
    const { GREENROOM_MESH: _, ...inherited } = process.env
    const driver = fork(fileURLToPath(new URL(file, import.meta.url)), {
      execArgv: [],
      env: { ...inherited, ...env, ...added },
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    })
    const pair = new Pair(name, driver)
    try {
      await pair.#reply('its start')
    } catch (error) {
      await pair[Symbol.asyncDispose]()
      throw error
    }
    return pair
  }

  /** @throws Error if the measurement fails or times out, or the pair exits */
  async request(command: Command, timeoutMs: number = TIMEOUT_MS): Promise<Reading> {
    const replied = this.#reply(command.type, timeoutMs)
    this.#driver.send(command)
    const reply = await replied
    if ('reading' in reply) return reply.reading
    throw new Error(`${this.name} cannot measure '${command.type}': ${'error' in reply ? reply.error : 'no reading'}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const force = setTimeout(() => this.#driver.kill('SIGKILL'), END_MS)
    if (this.#driver.connected) this.#driver.disconnect()
    await this.#exited
    clearTimeout(force)
  }

  async #reply(what: string, timeoutMs = TIMEOUT_MS): Promise<Reply> {
    const late = Promise.withResolvers<never>()
    const fail = (how: string): void => late.reject(new Error(`${this.name}, ${what}: ${how}`))
    const timer = setTimeout(() => fail(`no reply within ${timeoutMs} ms`), timeoutMs)
    void this.#exited.then(() => fail('its process ended'))
    try {
      const [reply] = (await Promise.race([once(this.#driver, 'message'), late.promise])) as [Reply]
      return reply
    } finally {
      clearTimeout(timer)
    }
  }
}
