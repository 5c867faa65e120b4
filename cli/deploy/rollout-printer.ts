import { stripVTControlCharacters } from 'node:util'
import type { Output } from '../kit/output/output.ts'
import { visible } from '../kit/output/text.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { progressOf, showLeftOut, showUpload } from '../../features/code/progress.ts'
import type { HostRef } from '../../deploy/policy/plan.ts'
import type { Ordered } from '../../deploy/records/deployment.ts'
import type { OnEvent, RolloutEvent } from '../../deploy/rollout/events.ts'
import type { RolloutRequest } from '../../deploy/rollout/roll-out.ts'
import { statusOn } from '../../deploy/status/merged-deployment.ts'

type EventOf<Type> = Extract<RolloutEvent, { type: Type }>

/** Tells the user what a rollout does. */
export class RolloutPrinter {
  readonly #name: string
  readonly #output: Output
  readonly #warned = new Set<string>()
  /** By the host's id. */
  readonly #uploads = new Map<string, ReturnType<typeof progressOf>>()
  readonly #changes = new Map<string, EventOf<'changing' | 'changed'>>()
  /** Set while the release command runs. */
  #commandHost: HostRef | undefined

  constructor(name: string, output: Output) {
    this.#name = name
    this.#output = output
  }

  readonly onEvent: OnEvent = (event) => {
    switch (event.type) {
      case 'uploading':
        return this.#uploading(event)
      case 'uploaded':
        return this.#uploaded(event)
      case 'changing':
        return this.#changing(event)
      case 'running command':
        this.#commandHost = event.host
        return this.tell(`running the release command on ${event.host.name}: ${event.command}`)
      case 'ran command':
        this.#commandHost = undefined
        return
      case 'output':
        return this.#commandOutput(event)
      case 'restarted':
        return this.#restarted(event)
      case 'slow':
        return this.#slow(event)
      case 'changed':
        return this.#changed(event)
      case 'on trial':
        return this.#onTrial(event)
      case 'note':
        return this.tell(event.text)
      case 'warning':
        return this.#warn(event.text)
    }
  }

  /** Prints each message once, however many hosts it concerns. */
  readonly warnOnce = (message: string): void => {
    if (!this.#warned.has(message)) this.#output.note(visible(message))
    this.#warned.add(message)
  }

  /** Prints a line of progress, unless the output is JSON. */
  tell(progress: string): void {
    if (!this.#output.json) this.#output.note(visible(progress))
  }

  /** Asks no host, because they may not answer in time: npx repeats the signal, which ends the process. */
  interrupted(request: RolloutRequest): void {
    if (this.#commandHost !== undefined)
      this.#warn(`the release command is cut off on ${this.#commandHost.name}, so check what it has done so far`)
    const versions = request.placement.targets.map((host) => `${host.name}: ${this.#versionOn(host, request)}`)
    this.tell(`interrupted, with ${this.#name} on ${versions.join('; ')}`)
  }

  #versionOn(host: HostRef, { deployment, hosts }: RolloutRequest): string {
    if (!hosts.answers.some((answer) => answer.host.id === host.id)) return 'away'
    const before = showVersion(statusOn(deployment, host)?.current)
    const change = this.#changes.get(host.id)
    if (change === undefined) return before
    const next = showVersion(change.release)
    return change.type === 'changed' ? next : `${before}, or ${next} if that was ready`
  }

  #uploading(event: EventOf<'uploading'>): void {
    const { id, name } = event.host
    const report = this.#uploads.getOrInsertComputed(id, () => progressOf(name, (line) => this.tell(line)))
    report(event)
  }

  #uploaded({ host, sent }: EventOf<'uploaded'>): void {
    if (sent.files > 0) this.tell(showUpload(host.name, sent))
    for (const { file, specifier } of sent.version.unresolved)
      this.warnOnce(`not found: '${specifier}', which ${file} imports`)
    for (const note of showLeftOut(sent.version)) this.warnOnce(note)
  }

  #changing(event: EventOf<'changing'>): void {
    this.#changes.set(event.host.id, event)
    this.tell(`deploying ${showVersion(event.release)} to ${event.host.name}`)
  }

  #commandOutput({ host, lines, skipped }: EventOf<'output'>): void {
    if (skipped > 0) this.#output.note(`  (${skipped} lines are left out, because they came too fast)`)
    const shown = lines.map((line) => visible(`  ${host.name}: ${lastStateOf(line)}`))
    this.#output.note(shown.join('\n'))
  }

  #restarted({ host, notes }: EventOf<'restarted'>): void {
    for (const note of notes) this.#output.note(visible(`${host.name}: ${note}`))
    if (!this.#output.json) void this.#output.line(visible(`${host.name}: ${this.#name} was restarted`))
  }

  #slow({ host, startMs, drainMs }: EventOf<'slow'>): void {
    const waits = [`${startMs / 1_000} s for a new instance to be ready (--start-timeout)`]
    if (drainMs !== undefined)
      waits.push(`${drainMs / 1_000} s for the old version's requests, calls and other work (--drain)`)
    this.tell(`${host.name} has not finished yet: it waits up to ${waits.join(', and up to ')}`)
  }

  #changed(event: EventOf<'changed'>): void {
    const { host, release, outcome } = event
    this.#changes.set(host.id, event)
    for (const note of outcome.notes) this.#output.note(visible(`${host.name}: ${note}`))
    if (this.#output.json) return
    const runs = outcome.hasStarted ? 'now runs' : 'already runs'
    // It is one line for each host, and a slow reader must not hold up a trial.
    void this.#output.line(visible(`${host.name}: ${this.#name} ${runs} ${showVersion(release)}`))
  }

  #onTrial({ hosts, ms }: EventOf<'on trial'>): void {
    this.tell(`on trial for ${ms / 1_000} s on ${hosts.map(({ name }) => name).join(', ')} (--trial)`)
  }

  #warn(text: string): void {
    for (const line of text.split('\n')) this.#output.note(visible(line))
  }
}

/** A progress bar redraws its line. */
function lastStateOf(line: string): string {
  const text = stripVTControlCharacters(line).trimEnd()
  return text.slice(text.lastIndexOf('\r') + 1).replaceAll('\t', '  ')
}

function showVersion(release: Ordered | undefined): string {
  return release === undefined ? 'no version' : `version ${shortVersion(release.version)}`
}
