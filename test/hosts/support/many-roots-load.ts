// What is done with a mesh of many roots, in the benchmark and in the tests.
import { setTimeout as delay } from 'node:timers/promises'
import { mapConcurrently } from '../../../node/async/map-concurrently.ts'
import type { ManyRoots, Root } from './many-roots.ts'

const TOPIC = 'news'
/** Milliseconds between messages, and between a root's calls to the service and to an entity. */
const MESSAGE_PERIOD_MS = 5_000
const CALL_PERIOD_MS = 10_000
const CALLERS_AT_ONCE = 3
const DEPLOYED_HOSTS = 5

/** What all living roots together have seen. */
export interface Outcome {
  readonly calls: number
  readonly failures: readonly string[]
  /** Messages that a subscriber has not received. */
  readonly lost: number
  /** The living roots that any root has removed from its registry. */
  readonly wronglyRemoved: readonly string[]
}

/** The seed has no other part. The second root publishes, and the next five run the deployment. */
export class Load {
  readonly #mesh: ManyRoots
  readonly #publisher: Root
  readonly #deployed: readonly Root[]
  /** For each late subscriber, the number of messages before its subscription. */
  readonly #earlierMessages = new Map<Root, number>()
  #messages = 0
  #publishing: Promise<void> | undefined
  #isStopped = false

  constructor(mesh: ManyRoots) {
    this.#mesh = mesh
    this.#publisher = mesh.roots[1]!
    this.#deployed = mesh.roots.slice(2, 2 + DEPLOYED_HOSTS)
  }

  /** All roots subscribe at once. Resolves when each has the topic's first message. */
  async subscribe(): Promise<void> {
    await this.#mesh.askAll('subscribe', TOPIC)
    await this.#publish()
    await this.#mesh.askAll('untilReceived', this.#messages)
  }

  /** Subscribes a root that has joined since {@link subscribe}. Call it before {@link startMessages}. */
  async addSubscriber(root: Root): Promise<void> {
    this.#earlierMessages.set(root, this.#messages)
    await root.ask('subscribe', TOPIC)
  }

  startMessages(periodMs = MESSAGE_PERIOD_MS): void {
    const publishInTurn = async (): Promise<void> => {
      while (!this.#isStopped) await Promise.all([this.#publish(), delay(periodMs)])
    }
    this.#publishing = publishInTurn()
    // `stop` reports a failure.
    this.#publishing.catch(() => {})
  }

  /** Deploys the service and its entities. */
  async deploy(): Promise<void> {
    await this.#mesh.deploy(this.#deployed)
  }

  /** One root after another, because each loads code and dials for its first calls. */
  async startCalls(): Promise<void> {
    for (const root of this.#mesh.roots) await root.ask('startCalls', CALL_PERIOD_MS)
  }

  /** Each of these roots calls the service once. */
  async callService(callers: readonly Root[]): Promise<void> {
    await mapConcurrently(callers, CALLERS_AT_ONCE, async (root) => await root.ask('callService'))
  }

  /** Kills the ten youngest roots at once, and then the seed. Returns the seconds until all others knew of the ten. */
  async killTenAndSeed(): Promise<number> {
    const seconds = await this.#killUntilKnown(this.#mesh.roots.slice(-10))
    await this.#killUntilKnown(this.#mesh.roots.slice(0, 1))
    return seconds
  }

  async stop(): Promise<Outcome> {
    const mesh = this.#mesh
    this.#isStopped = true
    await this.#publishing
    await mesh.askAll('stopCalls')
    const due = mesh.roots.map((root) => this.#messages - (this.#earlierMessages.get(root) ?? 0))
    await Promise.all(mesh.roots.map((root, index) => root.ask('untilReceived', due[index]!)))
    const works = await mesh.askAll('work')
    return {
      calls: works.reduce((sum, { calls }) => sum + calls, 0),
      failures: works.flatMap(({ failures }) => failures),
      lost: works.reduce((sum, { received }, index) => sum + Math.abs(due[index]! - received), 0),
      wronglyRemoved: await mesh.wronglyRemoved(),
    }
  }

  async #killUntilKnown(doomed: readonly Root[]): Promise<number> {
    const killedAt = await this.#mesh.kill(doomed)
    await this.#mesh.untilAgreed()
    return (performance.now() - killedAt) / 1_000
  }

  async #publish(): Promise<void> {
    this.#messages += 1
    await this.#publisher.ask('publish', TOPIC)
  }
}
