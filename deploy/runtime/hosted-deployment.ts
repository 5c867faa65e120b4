import { join } from 'node:path'
import { fieldOf, parseObject } from '../../features/code/scan/resolver.ts'
import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { type CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { KeptOutput } from '../../nursery/runtime/kept-output.ts'
import { hasHiddenFolder } from '../../features/code/copies/copies-folder.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import { projectFolder } from '../process/instance-environment.ts'
import { noteDroppedVariables } from '../process/script-shell.ts'
import { DEPLOYED_START_MS, type Release, type Variables } from '../records/deployment.ts'
import { isFailedStart } from '../records/leaving.ts'
import { outputFilter } from '../process/output-filter.ts'
import type { ReleaseContext } from '../process/release-context.ts'
import { SharedSockets } from '../process/shared-sockets.ts'
import { readText, setting } from '../start/project-files.ts'
import type { ReleaseFiles } from './release-files.ts'
import { RunCheck } from './run-check.ts'
import { RunningRelease, whyNotShared } from './running-release.ts'

/** A release that is to take over. */
export interface Replacement {
  readonly release: Release
  readonly variables: Variables
  /** The release that it replaces. After a reboot, that does not run. */
  readonly recorded: Release | undefined
  readonly stopFirst: boolean
  /** Can cancel the change until the release is ready. */
  readonly caller: CancelScope
  /** Makes the change last. After an earlier failure, or one of this function, the old release runs. */
  readonly commit: (next: RunningRelease) => Promise<void>
  /** Runs when the working copy is there. */
  readonly onPrepared?: (() => Promise<void>) | undefined
  /** As in a command's order. A host that reverts or catches up never refuses. */
  readonly refusesLoss?: boolean | undefined
  /** Runs before any instance changes. Its error ends the change. */
  readonly beforeStart?: ((context: ReleaseContext) => Promise<void>) | undefined
  /** Set if it must fit the open runs, with the peer ids of the hosts that its rollout is for. Only an order sets it. */
  readonly runCheck?: { readonly hosts: readonly string[] } | undefined
}

/** One deployment on this host: its running release, and the output and sockets that outlast a release. */
export class HostedDeployment {
  readonly files: ReleaseFiles
  running: RunningRelease | undefined
  #state: 'idle' | 'changing' = 'idle'
  /** What the latest change has to tell the user. */
  #notes = new Set<string>()
  readonly #runtime: ActorRuntime
  readonly #name: string
  readonly #output: KeptOutput
  readonly #sockets = new SharedSockets()

  constructor(runtime: ActorRuntime, name: string, files: ReleaseFiles) {
    this.#runtime = runtime
    this.files = files
    this.#name = name
    this.#output = new KeptOutput(runtime, name, runtime.self.id, 'always')
  }

  /** `changing` from {@link beginChange} to {@link endChange}. */
  get state(): 'idle' | 'changing' {
    return this.#state
  }

  /** Returns the change's notes for the user, which grow until it ends. */
  beginChange(): ReadonlySet<string> {
    this.#state = 'changing'
    this.#notes = new Set()
    return this.#notes
  }

  endChange(): void {
    this.#state = 'idle'
  }

  /** Starts a recorded release, and keeps trying. Resolves after the first attempt. */
  async restore(release: Release, variables: Variables): Promise<void> {
    if (this.#runtime.scope.cancelled || this.#runtime.drain.hasBegun) return
    this.running = this.#newRelease(this.#contextOf(release, variables, { mustStartHealthy: false, checksRuns: false }))
    // Many sick instances must not hold up the deploy that cures them.
    await waitAtMost(this.running.context.startMs, this.running.startWithRetries())
  }

  /** Starts a release, commits it, and drains the one that ran before. */
  async replace(replacement: Replacement): Promise<void> {
    const { release, variables, recorded, stopFirst, caller, commit, beforeStart, runCheck } = replacement
    const old = this.running
    const why = release === recorded ? 'it is restarted' : `it is replaced by version ${shortVersion(release.version)}`
    const stopsFirst = old !== undefined && (stopFirst || !old.canOverlap(release))
    const interrupts = stopsFirst && old?.state === 'running'

    await this.files.prepareTakeover(release, recorded)
    await replacement.onPrepared?.()
    if (replacement.refusesLoss === true) await this.#refuseLoss(replacement, interrupts)
    caller.throwIfCancelled()
    const context = this.#contextOf(release, variables, {
      mustStartHealthy: needsHealth(release, old),
      checksRuns: runCheck !== undefined,
    })
    for (const note of await checkHost(context)) this.#note(note)
    await beforeStart?.(context).catch((error: unknown) => this.#rethrowWithNotes(error))
    const check = runCheck && new RunCheck(context, runCheck.hosts)
    if (old !== undefined) await caller.run(async () => await check?.beforeStart(old.release, stopsFirst))
    const next = this.#newRelease(context)
    try {
      if (stopsFirst) await this.#stopRunning(why)
      await startChecked(next, check, caller)
      await commit(next)
    } catch (error) {
      await next.retire('its deployment has failed')
      if (stopsFirst) await this.#restart(old)
      this.#rethrowWithNotes(old === undefined || stopsFirst ? error : adviseStopFirst(error, release))
    }

    this.running = next
    if (!stopFirst) this.#noteDowntime(next, interrupts)
    if (recorded === undefined) this.#noteHiddenFolder(next)
    await old?.retire(why)
    if (recorded === undefined) return
    await this.#noteAll('its versions could not be compared', this.files.warnOfVanishingAssets(recorded, release))
    await this.#noteAll(
      'the files that its old version wrote could not be listed',
      this.files.retire(recorded, release),
    )
  }

  async undeploy(why: string): Promise<void> {
    await Promise.all([this.files.endUsers(why), this.#stopRunning(why)])
    this.running = undefined
  }

  /** Frees the sockets and working copies that a change has left unused. */
  async cleanUp(): Promise<void> {
    this.#sockets.closeExcept(this.running?.context.usedSockets)
    await this.#noteAll('its old files could not be removed', this.files.removeUnused())
  }

  close(): void {
    this.#sockets.closeExcept()
    this.#output.close()
  }

  /** @throws GreenroomError `DEPLOY_REFUSED` with all that the user must decide, so that one more deploy is enough */
  async #refuseLoss({ release, recorded, stopFirst }: Replacement, interrupts: boolean): Promise<void> {
    const losses = await this.files.wouldHide(recorded, release)
    if (interrupts && !stopFirst) {
      const why = whyNotShared(release.start?.isSimple === false ? release : recorded!)
      losses.push(`the old version must stop first, which loses requests: give --stop-first to accept that; ${why}`)
    }
    if (losses.length > 0) throw new GreenroomError('DEPLOY_REFUSED', losses.join('\n'))
  }

  /** Frees the ports too, because the next release may not be able to share them. */
  async #stopRunning(why: string): Promise<void> {
    this.#sockets.closeExcept()
    await this.running?.retire(why)
  }

  async #restart({ release, context }: RunningRelease): Promise<void> {
    this.#sockets.closeExcept()
    await this.restore(release, context.variables)
  }

  #newRelease(context: ReleaseContext): RunningRelease {
    return new RunningRelease(context, {
      prepareCode: async () => await this.files.prepare(context.release),
      keepAssets: async () => {
        context.keptAssets = await this.#orNote(
          'the assets of its other releases could not be kept',
          this.files.keepAssets(context),
        )
      },
      onOutage: () => this.#refuseConnections(),
    })
  }

  #contextOf(
    release: Release,
    variables: Variables,
    { mustStartHealthy, checksRuns }: { readonly mustStartHealthy: boolean; readonly checksRuns: boolean },
  ): ReleaseContext {
    const shipped = this.files.shipped(release)
    const context: ReleaseContext = {
      runtime: this.#runtime,
      name: this.#name,
      release,
      variables,
      shipped,
      startMs: release.settings?.startMs ?? DEPLOYED_START_MS,
      mustStartHealthy,
      hasServed: this.files.isKept(release),
      keptAssets: [],
      mustCheckRuns: () => checksRuns && this.running?.context !== context,
      output: this.#output,
      sockets: this.#sockets,
      usedSockets: new Set(),
      filter: outputFilter(release, variables, shipped),
      note: (text) => this.#note(text),
    }
    return context
  }

  /** A proxy then tries another host. The next instance that starts binds the port again. */
  #refuseConnections(): void {
    // During a change, a successor may be using the sockets.
    if (this.#state === 'idle') this.#sockets.closeExcept()
  }

  #noteDowntime({ release, ownsPort }: RunningRelease, hasStoppedFirst: boolean): void {
    if (ownsPort || release.start?.isSimple === false)
      this.#note(
        `each rollout stops ${this.#name} first, and so loses requests and needs --stop-first; ${whyNotShared(release)}`,
      )
    else if (hasStoppedFirst) this.#note('the old version was stopped first, because it could not share its port')
  }

  #noteHiddenFolder({ release, context: { shipped } }: RunningRelease): void {
    if (release.start === undefined || !hasHiddenFolder(shipped.copy)) return
    const fault = "Express's sendFile refuses a path with a hidden folder, unless it gets the option 'root'"
    this.#note(`${this.#name} runs in ${shipped.copy}, and ${fault}`)
  }

  async #noteAll(failure: string, work: Promise<readonly string[]>): Promise<void> {
    for (const note of await this.#orNote(failure, work)) this.#note(note)
  }

  /** The change goes on, so an error here is only reported. */
  async #orNote<T>(failure: string, work: Promise<readonly T[]>): Promise<readonly T[]> {
    return await work.catch((error: unknown) => {
      this.#note(`${this.#name}: ${failure}: ${describeError(error)}`)
      return []
    })
  }

  /** A failed change has no answer that could carry its notes, and one of them may be the cause. */
  #rethrowWithNotes(error: unknown): never {
    if (!isFailedStart(error) || this.#notes.size === 0) throw error
    throw new GreenroomError('DEPLOY_FAILED', [(error as Error).message, ...this.#notes].join('\n'))
  }

  #note(text: string): void {
    areaLog('deploy').warn(text)
    if (this.#state === 'changing') this.#notes.add(text)
  }
}

/** While a database is down, a host must still be able to revert, roll back or join. */
function needsHealth({ rollout }: Release, old: RunningRelease | undefined): boolean {
  const isKnownGood = rollout.outcome === 'passed' || rollout.isProven === true
  return !isKnownGood || old?.hasHealthyInstance() === true
}

/** @throws GreenroomError `DEPLOY_FAILED` */
async function startChecked(next: RunningRelease, check: RunCheck | undefined, caller: CancelScope): Promise<void> {
  await untilCancelled(caller, next.startOnce())
  await caller.run(async () => await check?.afterStart(next))
}

/** For the error of a release that started beside the old one. */
function adviseStopFirst(error: unknown, { start, settings }: Release): unknown {
  // The message quotes the program's error or its last output. Node's code reaches the host only as that text.
  if (!(error instanceof GreenroomError) || !error.message.includes('EADDRINUSE')) return error
  const share = start === undefined && settings?.port === undefined ? '. With --port, later versions can share it' : ''
  const advice = `the old version still runs: if it holds that address, add --stop-first${share}`
  return new GreenroomError('DEPLOY_FAILED', `${error.message}\n${advice}`)
}

/** Notes on what this host lacks for a release. As under `npm start`, the release runs anyway. */
async function checkHost(context: ReleaseContext): Promise<string[]> {
  const dropped = context.release.start && noteDroppedVariables(context.variables)
  return [await noteWrongNode(context), dropped].filter((note) => note !== undefined)
}

async function noteWrongNode(context: ReleaseContext): Promise<string | undefined> {
  const json = parseObject(readText(join(projectFolder(context), 'package.json'))) ?? {}
  const range = setting(fieldOf(json, 'engines'), 'node')
  if (range === undefined) return undefined
  const { default: satisfies } = await import('semver/functions/satisfies.js')
  // As npm does, so that a nightly build of Node counts.
  if (satisfies(process.versions.node, range, { includePrerelease: true })) return undefined
  const cure = 'run greenroom with such a Node there, or change "engines" in package.json'
  return `${context.name} asks for Node ${range}, and this host runs it with ${process.versions.node}: ${cure}`
}
