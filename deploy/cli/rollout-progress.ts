import { CommandError, EXIT } from '../../cli/command-error.ts'
import type { Output } from '../../cli/output/output.ts'
import { showName, visible } from '../../cli/output/text.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { DEPLOYED_START_MS, type DeployOrder, type DeployOutcome } from '../records/deployment.ts'
import type { HostRef } from '../policy/plan.ts'
import type { Hosts } from './hosts.ts'

/** A release as the command sends it. The host adds who deployed it, and when. */
export type Ordered = DeployOrder['release']

/** How long a host may take to change before the command says what it may be waiting for. @limit Internal */
const SLOW_CHANGE_MS = 10_000

/** Tracks what a rollout has done on each host, and tells the user. */
export class RolloutProgress {
  readonly #name: string
  readonly #output: Output
  /** What each host runs, in words, by its id. */
  readonly #versions = new Map<string, string>()
  /** Each host that was left out, with the reason. */
  readonly #skipped: string[] = []

  constructor(name: string, { answers }: Hosts, output: Output) {
    this.#name = name
    this.#output = output
    for (const { host, deployments } of answers) {
      const status = deployments.find((one) => one.name === name)
      this.#versions.set(host.id, showVersion(status?.current))
    }
  }

  /** @param why continues a sentence that begins with the host */
  skipped(host: HostRef, why: string): void {
    this.#skipped.push(`${showName(host)} ${why}`)
  }

  began(host: HostRef, release: Ordered): void {
    const version = showVersion(release)
    tell(this.#output, `deploying ${version} to ${host.name}`)
    this.#versions.set(host.id, `${this.#versions.get(host.id)}, or ${version} if that was ready`)
  }

  /**
   * If a host takes long to change, says what it may be waiting for. Call the result when the host has answered.
   *
   * @param old the release that the host ran before
   */
  explainIfSlow(host: HostRef, release: Ordered, old: Ordered | undefined): () => void {
    const startMs = release.settings?.startMs ?? DEPLOYED_START_MS
    const waits = [`${startMs / 1_000} s for a new instance to be ready (--start-timeout)`]
    if (old !== undefined) waits.push(`${old.drainMs / 1_000} s for the old version's requests and calls (--drain)`)
    const message = `${host.name} has not finished yet: it waits up to ${waits.join(', and up to ')}`
    const timer = setTimeout(() => tell(this.#output, message), SLOW_CHANGE_MS)
    return () => clearTimeout(timer)
  }

  async finished(host: HostRef, release: Ordered, { hasStarted, notes }: DeployOutcome): Promise<void> {
    const version = showVersion(release)
    this.#versions.set(host.id, version)
    for (const note of notes) this.#output.note(visible(`${host.name}: ${note}`))
    if (this.#output.json) return
    const runs = hasStarted ? 'now runs' : 'already runs'
    await this.#output.line(visible(`${host.name}: ${this.#name} ${runs} ${version}`))
  }

  onTrial(hosts: readonly HostRef[], ms: number): void {
    tell(this.#output, `on trial for ${ms / 1_000} s on ${hosts.map(({ name }) => name).join(', ')} (--trial)`)
  }

  warn(message: string): void {
    for (const line of message.split('\n')) this.#output.note(visible(line))
  }

  /** Asks no host, because they may not answer in time: npx repeats the signal, which ends the process. */
  interrupted(targets: readonly HostRef[]): void {
    const versions = targets.map(({ name, id }) => `${name}: ${this.#versions.get(id) ?? 'away'}`)
    tell(this.#output, `interrupted, with ${this.#name} on ${versions.join('; ')}`)
  }

  /** @throws CommandError `DEPLOY_INCOMPLETE` if a host was skipped */
  requireComplete(): void {
    if (this.#skipped.length === 0) return
    const cure = `a host catches up from its peers when it is back. If it does not, deploy again, or drop it with 'greenroom undeploy ${this.#name} --on <host>'`
    throw new CommandError('DEPLOY_INCOMPLETE', EXIT.failed, `${this.#skipped.join(', and ')}: ${cure}`)
  }
}

/** Prints a line of progress, unless the output is JSON. */
export function tell(output: Output, progress: string): void {
  if (!output.json) output.note(visible(progress))
}

function showVersion(release: Ordered | undefined): string {
  return release === undefined ? 'no version' : `version ${shortVersion(release.version)}`
}
