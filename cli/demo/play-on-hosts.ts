import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { hostname } from 'node:os'
import { pathToFileURL } from 'node:url'
import {
  type ActorInfo,
  type ArbiterOptions,
  currentSignal,
  type ExposedModule,
  openNursery,
  run,
  sleep,
  watchActors,
} from '../../index.ts'
import { ExponentialBackoff } from '../../node/async/backoff.ts'
import { raceTasks } from '../../node/async/race-tasks.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { describeFailure } from '../kit/command-error.ts'
import type { Output } from '../kit/output/output.ts'
import { visible } from '../kit/output/text.ts'
import { checkHost, isMachine } from './check-host.ts'
import { type ShowOptions, showDashboard } from './show-dashboard.ts'
import { temporaryFolder, unpackShop } from './unpack-shop.ts'

/** The first and the longest pause before the demo tries a host again. @limit Internal, with MAX_HOST_RETRY_MS */
const HOST_RETRY_MS = 1_000
const MAX_HOST_RETRY_MS = 15_000
/** Milliseconds that a branch has to stop. */
const GRACE_MS = 3_000
/** Milliseconds that the command has to stop, so that it can clean up after a slow branch. It waits as long for a lost host. */
const STOP_MS = 5_000
/** Characters of a host's name in that of its branch, which must fit the limit of actors' names. */
const MAX_NAME_LENGTH = 64

interface Demo {
  readonly mesh: string
  /** Part of the names of its groups and topics. */
  readonly demoId: string
  readonly branch: ExposedModule
  readonly output: Output
}

/**
 * Runs a branch of the shop on each host until a signal arrives. The branches are hosted actors of this process, so
 * their hosts stop them however it ends.
 */
export async function playOnHosts(
  mesh: string,
  arbiter: ArbiterOptions,
  options: ShowOptions,
  output: Output,
): Promise<void> {
  const branch = { namespace: 'greenroom-demo', url: pathToFileURL(unpackShop(temporaryFolder()).branch).href }
  const demo: Demo = { mesh, demoId: randomBytes(4).toString('hex'), branch, output }
  await output.line(`the hosts of mesh '${mesh}' run a shop: with three, pull the arbiter's plug to see an election`)
  const main = (): Promise<void> =>
    raceTasks(
      () => followHosts(demo),
      // The page is read-only, because its buttons would also stop what is not the demo's.
      () => showDashboard({ ...options, mesh, act: false, browserEnv: process.env }, output),
    )
  // The warnings about a lost host would scroll the address away. The page has them as events.
  await run(main, { mesh, name: `demo@${hostname()}`, arbiter, ship: true, logLevel: 'error' })
}

/** Keeps a task for each machine while it is in the mesh. */
async function followHosts(demo: Demo): Promise<void> {
  const departures = new Map<string, AbortController>()
  await openNursery(
    async (nursery) => {
      for await (const { type, actor } of watchActors({ where: isMachine })) {
        if (type === 'up') {
          const departure = new AbortController()
          departures.set(actor.id, departure)
          nursery.start(() => new Branch(demo, actor).keepUntil(departure.signal))
        } else if (type === 'down') {
          departures.get(actor.id)?.abort()
          departures.delete(actor.id)
        }
      }
    },
    { graceMs: STOP_MS },
  )
}

/** Keeps the shop running on one host, and prints how that goes. */
class Branch {
  readonly #demo: Demo
  readonly #host: ActorInfo
  readonly #backoff = new ExponentialBackoff(HOST_RETRY_MS, MAX_HOST_RETRY_MS)
  #name: string
  #lastReport: string | undefined

  constructor(demo: Demo, host: ActorInfo) {
    this.#demo = demo
    this.#host = host
    this.#name = visible(host.name)
  }

  async keepUntil(departure: AbortSignal): Promise<void> {
    await raceTasks(
      () => this.#keepTrying(),
      async () => {
        if (!departure.aborted) await once(departure, 'abort', { signal: currentSignal() })
        await this.#report('is gone')
      },
    )
  }

  async #keepTrying(): Promise<never> {
    for (;;) {
      const begun = performance.now()
      try {
        await this.#checkAndRun()
      } catch (error) {
        currentSignal().throwIfAborted()
        await this.#report(`takes no part: ${describeFailure(error)}`)
      }
      if (performance.now() - begun > MAX_HOST_RETRY_MS) this.#backoff.reset()
      await sleep(this.#backoff.next())
    }
  }

  async #checkAndRun(): Promise<void> {
    const { mesh, demoId, branch } = this.#demo
    const { name, obstacle } = await checkHost(this.#host, currentRuntime().rpc.portal(this.#host), mesh)
    this.#name = name
    if (obstacle !== undefined) return await this.#report(`takes no part: ${obstacle}`)
    await openNursery(async (nursery) => {
      const actor = await nursery.startActor(`demo:${name.slice(0, MAX_NAME_LENGTH)}`, {
        on: { id: this.#host.id },
        modules: [branch],
        statespace: { demoId },
        graceMs: GRACE_MS,
        logLevel: 'info',
        stdio: 'log',
      })
      await this.#report('takes part')
      await actor.call(`${branch.namespace}#runBranch`)
      nursery.cancel()
    })
  }

  async #report(state: string): Promise<void> {
    if (state === this.#lastReport) return
    this.#lastReport = state
    await this.#demo.output.line(`${this.#name} ${state}`)
  }
}
