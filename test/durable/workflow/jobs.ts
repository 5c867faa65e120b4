// The caller of fixtures/limited-jobs.ts. It keeps each queue at its limits.
import { setTimeout as pause } from 'node:timers/promises'
import { START_ORDER_MS } from '../../../durable/workflow/queue/start-sorter.ts'
import { type Rng, seeded, wholeBetween } from '../../simulator/rng.ts'
import type { Postgres } from '../../support/postgres.ts'
import type { declareJobs, JobName, JobPlan } from './fixtures/limited-jobs.ts'
import { LEFT_PAUSED, PAUSED_TENANT, type PauseMark, TURN_TENANTS } from './job-laws.ts'
import { Requests } from './requests.ts'
import { range } from './support.ts'
import { persistently } from './trees.ts'

/** The tenant of each job that is open at a time. */
const SLOT_TENANTS = ['a', 'b', 'c', 'd', PAUSED_TENANT].flatMap((tenant) => [tenant, tenant, tenant])
const SECOND_TENANTS = ['a', 'b', 'c']
const MINUTE_TENANTS = ['a', 'b'].flatMap((tenant) => Array.from({ length: 8 }, () => tenant))
const TURN_ROUNDS = 5
/** A sleep or a retry would use a turn that the law does not count. */
const IN_ONE_SLOT = { sleepsFirst: false, failsAtFirst: false }
const MAX_STEP_MS = 600

/** Use it as an actor. */
export class Jobs {
  readonly requests: Requests
  readonly #workflows: ReturnType<typeof declareJobs>
  readonly #random: Rng
  readonly #mark: (type: PauseMark) => void
  #started = 0
  #isStopping = false

  constructor(
    workflows: ReturnType<typeof declareJobs>,
    seed: number,
    mark: (type: PauseMark) => void,
    postgres?: () => Postgres,
  ) {
    this.requests = new Requests(workflows.listener, seed, postgres)
    this.#workflows = workflows
    this.#random = seeded(seed)
    this.#mark = mark
  }

  /** Resolves when it was stopped, and all jobs have ended, except those that may wait for a minute, for their turn or for a resume. */
  async run(): Promise<void> {
    await Promise.all([
      ...SLOT_TENANTS.map((tenant) => this.#repeat('slotJob', tenant)),
      ...SECOND_TENANTS.map((tenant) => this.#repeat('secondJob', tenant)),
      Array.fromAsync(MINUTE_TENANTS, (tenant) => this.#start('minuteJob', tenant)),
      this.#fillTurns(),
      this.#repeatRequests(),
      this.#repeatPauses(),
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

  /** After a takeover, recent starts wait for their order, and other tenants rightly get the slots. So these jobs age first. */
  async #fillTurns(): Promise<void> {
    const { turnJob } = this.#workflows
    await persistently(() => turnJob.pause())
    for (const _ of range(TURN_ROUNDS))
      await Promise.all(range(TURN_TENANTS).map((tenant) => this.#start('turnJob', `${tenant}`, IN_ONE_SLOT)))
    await pause(2 * START_ORDER_MS)
    await persistently(() => turnJob.resume())
  }

  async #repeatRequests(): Promise<void> {
    while (!this.#isStopping || this.requests.checked === 0) await this.requests.play(`${this.#started++}`)
  }

  /** Resumes and pauses one tenant after another. They get their jobs after the faults, when each replica knows the pauses. */
  async #repeatPauses(): Promise<void> {
    const { slotJob } = this.#workflows
    const tenants: string[] = []
    while (!this.#isStopping) {
      const tenant = LEFT_PAUSED + tenants.length
      tenants.push(tenant)
      for (const act of ['pause', 'resume', 'pause'] as const) await persistently(() => slotJob[act](tenant))
      await pause(500)
    }
    // Any change makes them read the pauses.
    await persistently(() => slotJob.pause(LEFT_PAUSED))
    for (const tenant of tenants) await this.#start('slotJob', tenant)
    await slotJob.get(await this.#start('slotJob', 'after them')).result()
  }

  async #repeat(name: JobName, tenant: string): Promise<void> {
    while (!this.#isStopping) {
      const key = await this.#start(name, tenant)
      await this.#workflows[name].get(key).result()
    }
  }

  async #start(name: JobName, tenant: string, fixed?: Partial<JobPlan>): Promise<string> {
    const random = this.#random
    const key = `${this.#started++}`
    const plan = {
      ms: wholeBetween(random, 0, MAX_STEP_MS),
      sleepsFirst: random() < 0.2,
      failsAtFirst: random() < 0.3,
      ...fixed,
    }
    const workflow = this.#workflows[name]
    if (this.#started % 2 === 0) await persistently(() => workflow.get(key).start(tenant, plan))
    else await persistently(() => workflow.startMany([[key, tenant, plan]]))
    return key
  }
}
