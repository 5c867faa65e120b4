import { pause } from '../../node/async/wait-at-most.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { cancelScope } from '../../node/scopes/timeouts.ts'
import type { Portal } from '../../rpc/caller/portal.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { askWithin, reasonOf } from '../../nursery/inspect/ask-all.ts'
import { CHECK_TRIAL, DEPLOYMENTS, type TrialCheck } from '../builtins.ts'
import type { HostRef, Verdict } from '../policy/plan.ts'
import type { InstanceStatus } from '../records/instance-status.ts'
import { readDeployments, readVerdict } from '../records/shapes.ts'
import { scaled, TRIAL_POLL_MS } from '../waits.ts'

/** During a trial, a host that does not answer a check within this time interrupts the rollout. @limit Internal */
const TRIAL_ANSWER_MS = 30_000

const isUnhealthy = ({ state }: InstanceStatus): boolean => state === 'unhealthy'

/** A host that runs the new release. */
export interface ChangedHost {
  readonly host: HostRef
  readonly portal: Portal
}

/** The command's side of a trial. It asks the hosts that were changed, each on its own, until one has bad news. */
export class TrialWatch {
  readonly changed: ChangedHost[] = []
  readonly #name: string
  readonly #rollout: string | undefined
  readonly #polls: Promise<void>[] = []
  #verdict: Verdict | undefined
  #stop: () => void = () => {}

  /** @param rollout its id; a restart has none */
  constructor(name: string, rollout?: string) {
    this.#name = name
    this.#rollout = rollout
  }

  /** Runs a rollout, and cancels it when the trial fails. After it, each host must confirm the trial. */
  async during(rollOut: () => Promise<void>): Promise<Verdict> {
    await cancelScope(async (scope) => {
      this.#stop = () => scope.cancel('the trial has ended')
      try {
        await rollOut()
        await Promise.all(this.changed.map(async (changed) => await this.#check(changed, 'close')))
      } finally {
        this.#stop()
        await Promise.all(this.#polls)
      }
    })
    return this.#verdict ?? { outcome: 'passed' }
  }

  /** Call it inside {@link during}. It returns once the host has been asked. */
  async add(changed: ChangedHost): Promise<void> {
    this.changed.push(changed)
    await this.#check(changed, 'poll')
    // Only the cancel at the trial's end rejects it.
    this.#polls.push(this.#poll(changed).catch(() => {}))
  }

  /** Waits out a trial time. It then asks again, so that a crash in its last moment reaches no other host. */
  async wait(ms: number): Promise<void> {
    await pause(ms, { scopes: [currentScope()] })
    await Promise.all(this.changed.map(async (changed) => await this.#check(changed, 'health')))
  }

  async #poll(changed: ChangedHost): Promise<void> {
    for (;;) {
      await pause(scaled(TRIAL_POLL_MS), { scopes: [currentScope()] })
      await this.#check(changed, 'poll')
    }
  }

  /** @throws Cancelled if the trial has ended */
  async #check(changed: ChangedHost, check: TrialCheck): Promise<void> {
    const asking = askWithin(TRIAL_ANSWER_MS, async () => await this.#ask(changed, check))
    const verdict = await asking.catch((error: unknown): Verdict => {
      currentScope().throwIfCancelled()
      return { outcome: 'interrupted', fault: { host: changed.host.name, why: reasonOf(error) } }
    })
    if (verdict.outcome === 'on trial') return
    this.#verdict ??= { ...verdict, outcome: verdict.outcome === 'failed' ? 'failed' : 'interrupted' }
    this.#stop()
    currentScope().throwIfCancelled()
  }

  async #ask({ host, portal }: ChangedHost, check: TrialCheck): Promise<Verdict> {
    if (this.#rollout !== undefined)
      return readVerdict(await ask(portal, CHECK_TRIAL, this.#name, this.#rollout, check))
    // After a restart the host knows of no trial, so its status must tell.
    const status = readDeployments(await ask(portal, DEPLOYMENTS)).find(({ name }) => name === this.#name)
    if (status?.current === undefined)
      return { outcome: 'interrupted', fault: { host: host.name, why: 'it was undeployed' } }
    const isSound = status.state === 'running' && status.restarts === 0 && !status.health?.some(isUnhealthy)
    if (isSound || status.problem === undefined) return { outcome: 'on trial' }
    return { outcome: 'failed', fault: { host: host.name, why: status.problem } }
  }
}
