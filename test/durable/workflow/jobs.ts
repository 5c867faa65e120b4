// The caller of fixtures/limited-jobs.ts. It keeps each queue at its limits.
import { type Rng, seeded, wholeBetween } from '../../simulator/rng.ts'
import type { declareJobs, JobName } from './fixtures/limited-jobs.ts'
import { PAUSED_TENANT, type PauseMark } from './job-laws.ts'
import { persistently } from './trees.ts'

/** The tenant of each job that is open at a time. */
const SLOT_TENANTS = ['a', 'b', 'c', 'd', PAUSED_TENANT].flatMap((tenant) => [tenant, tenant, tenant])
const SECOND_TENANTS = ['a', 'b', 'c']
const MINUTE_TENANTS = ['a', 'b'].flatMap((tenant) => Array.from({ length: 8 }, () => tenant))
const MAX_STEP_MS = 600

/** Use it as an actor. */
export class Jobs {
  readonly #workflows: ReturnType<typeof declareJobs>
  readonly #random: Rng
  readonly #mark: (type: PauseMark) => void
  #started = 0
  #isStopping = false

  constructor(workflows: ReturnType<typeof declareJobs>, seed: number, mark: (type: PauseMark) => void) {
    this.#workflows = workflows
    this.#random = seeded(seed)
    this.#mark = mark
  }

  /** Resolves when it was stopped, and all jobs have ended, except those that may wait for a minute. */
  async run(): Promise<void> {
    await Promise.all([
      ...SLOT_TENANTS.map((tenant) => this.#repeat('slotJob', tenant)),
      ...SECOND_TENANTS.map((tenant) => this.#repeat('secondJob', tenant)),
      Array.fromAsync(MINUTE_TENANTS, (tenant) => this.#start('minuteJob', tenant)),
    ])
  }

  async pause(): Promise<void> {
    await persistently(() => this.#workflows.slotJob.pause(PAUSED_TENANT))
    this.#mark('paused')
  }

  async resume(): Promise<void> {
    this.#mark('resumed')
    await persistently(() => this.#workflows.slotJob.resume(PAUSED_TENANT))
  }

  stop(): void {
    this.#isStopping = true
  }

  async #repeat(name: JobName, tenant: string): Promise<void> {
    while (!this.#isStopping) {
      const key = await this.#start(name, tenant)
      await this.#workflows[name].get(key).result()
    }
  }

  async #start(name: JobName, tenant: string): Promise<string> {
    const random = this.#random
    const key = `${this.#started++}`
    const plan = { ms: wholeBetween(random, 0, MAX_STEP_MS), sleepsFirst: random() < 0.2, failsAtFirst: random() < 0.3 }
    await persistently(() => this.#workflows[name].get(key).start(tenant, plan))
    return key
  }
}
