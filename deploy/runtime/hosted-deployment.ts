import { areaLog } from '../../node/actor/log.ts'
import { join } from 'node:path'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError, GreenroomError } from '../../node/errors/errors.ts'
import { type CancelScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { KeptOutput } from '../../nursery/runtime/kept-output.ts'
import { hasHiddenFolder } from '../../features/code/copies/copies-folder.ts'
import { type CopySpec, isWithin } from '../../features/code/copies/copy-spec.ts'
import { shortVersion } from '../../features/code/format/manifest.ts'
import type { CodeStore } from '../../features/code/cache/code-store.ts'
import {
  DEPLOYED_START_MS,
  type DeploymentRecord,
  type Release,
  readyReleasesOf,
  releasesOf,
  runKey,
  type Variables,
} from '../records/deployment.ts'
import { isFailedStart } from '../records/leaving.ts'
import { projectFolder } from '../process/instance-environment.ts'
import { outputFilter } from '../process/output-filter.ts'
import type { ReleaseContext } from '../process/release-context.ts'
import { SharedSockets } from '../process/shared-sockets.ts'
import { checkHost } from './check-host.ts'
import { RunningRelease, whyNotShared } from './running-release.ts'

/** A release that is to take over. */
interface Replacement {
  readonly release: Release
  readonly variables: Variables
  /** The release that it replaces. After a reboot, that does not run. */
  readonly recorded: Release | undefined
  readonly stopFirst: boolean
  /** Can cancel the change until the release is ready. */
  readonly caller: CancelScope
  /** Makes the change last. After an earlier failure, or one of this function, the old release runs. */
  readonly commit: (next: RunningRelease) => Promise<void>
  /** Runs when the working copy is there, and before any instance changes. Its error ends the change. */
  readonly beforeStart?: ((context: ReleaseContext) => Promise<void>) | undefined
}

/** A command of `exec`, which runs in the working copy of a release. */
export interface CopyUser {
  /** Never rejects. */
  readonly ended: Promise<unknown>
  cancel(why: string): void
}

/** One deployment on this host: its running release, and the output and sockets that outlast a release. */
export class HostedDeployment {
  running: RunningRelease | undefined
  #state: 'idle' | 'changing' = 'idle'
  /** What the latest change has to tell the user. */
  #notes = new Set<string>()
  readonly #runtime: ActorRuntime
  readonly #store: CodeStore
  readonly #name: string
  readonly #output: KeptOutput
  readonly #sockets = new SharedSockets()
  readonly #record: () => DeploymentRecord | undefined
  /** The calls of peers bound their number. */
  readonly #copyUsers = new Map<CopyUser, Release>()

  /** @param record returns the deployment's record as it is at the time */
  constructor(runtime: ActorRuntime, store: CodeStore, name: string, record: () => DeploymentRecord | undefined) {
    this.#record = record
    this.#runtime = runtime
    this.#store = store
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
    this.running = this.#newRelease(this.#contextOf(release, variables, false))
    // Many sick instances must not hold up the deploy that cures them.
    await waitAtMost(this.running.context.startMs, this.running.startWithRetries())
  }

  /** Starts a release, commits it, and drains the one that ran before. */
  async replace({ release, variables, recorded, stopFirst, caller, commit, beforeStart }: Replacement): Promise<void> {
    const old = this.running
    const why = release === recorded ? 'it is restarted' : `it is replaced by version ${shortVersion(release.version)}`
    const stopsFirst = old !== undefined && (stopFirst || !old.canOverlap(release))
    const interrupts = stopsFirst && old?.state === 'running'

    await this.#prepareCode(release, recorded)
    caller.throwIfCancelled()
    const context = this.#contextOf(release, variables, needsHealth(release, old))
    for (const note of await checkHost(context)) this.#note(note)
    await beforeStart?.(context).catch((error: unknown) => this.#rethrowWithNotes(error))
    const next = this.#newRelease(context)
    try {
      if (stopsFirst) await this.#stopRunning(why)
      await untilCancelled(caller, next.startOnce())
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
    await this.#noteVanishingAssets(recorded, release)
    await this.#noteLeftBehind(recorded, release)
  }

  async undeploy(why: string): Promise<void> {
    const users = [...this.#copyUsers.keys()]
    for (const user of users) user.cancel(why)
    await this.#stopRunning(why)
    await Promise.all(users.map(async ({ ended }) => await ended))
    this.running = undefined
  }

  /** Keeps a release's working copy through later rollouts, until its user has ended. An undeploy cancels that user. */
  async keepCopyFor(release: Release, user: CopyUser): Promise<void> {
    this.#copyUsers.set(user, release)
    await user.ended
    this.#copyUsers.delete(user)
  }

  /** Frees the sockets and working copies that a change has left unused. */
  async cleanUp(): Promise<void> {
    this.#sockets.closeExcept(this.running?.context.usedSockets)
    const kept = [...readyReleasesOf(this.#record()), ...this.#copyUsers.values()].map((release) =>
      this.#copyOf(release),
    )
    await this.#noteAll('its old files could not be removed', this.#store.copies.keepOnly(this.#name, kept))
  }

  close(): void {
    this.#sockets.closeExcept()
    this.#output.close()
  }

  /** Makes sure that a release's code is intact and on the disk, while the old release still serves. */
  async #prepareCode(release: Release, replaced: Release | undefined): Promise<void> {
    await this.#store.check(release.version)
    await this.#store.flush(release.version)
    await this.#store.copies.prepare(this.#copyOf(release), replaced && this.#copyOf(replaced))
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
      prepareCode: async () => await this.#store.copies.prepare(this.#copyOf(context.release)),
      keepAssets: async () =>
        await this.#noteAll('the assets of its other releases could not be kept', this.#keepAssets(context)),
      onOutage: () => this.#refuseConnections(),
    })
  }

  #contextOf(release: Release, variables: Variables, mustStartHealthy: boolean): ReleaseContext {
    const { folder, copies } = this.#store
    const { version, project, sentWith, settings } = release
    const copy = this.#copyOf(release)
    const shipped = { version, store: folder, project, sentWith, copy: copies.folderOf(copy) }
    const context: ReleaseContext = {
      runtime: this.#runtime,
      name: this.#name,
      release,
      variables,
      shipped,
      startMs: settings?.startMs ?? DEPLOYED_START_MS,
      mustStartHealthy,
      hasServed: releasesOf(this.#record()).some(({ id }) => id === release.id),
      keptAssets: [],
      isStartingOnTrial: () => this.running?.context !== context && hasTrial(release),
      output: this.#output,
      sockets: this.#sockets,
      usedSockets: new Set(),
      filter: outputFilter(release, variables, shipped),
      note: (text) => this.#note(text),
    }
    return context
  }

  async #keepAssets(context: ReleaseContext): Promise<string[]> {
    const { release } = context
    const { assets: folders = [] } = release.settings ?? {}
    if (folders.length === 0) return []
    const others = releasesOf(this.#record()).map((other) => this.#copyOf(other))
    const paths = await this.#store.copies.keepAssets(this.#copyOf(release), folders, others)
    context.keptAssets = paths.map((path) => ({
      path: path.slice(folders.find((folder) => isWithin(path, [folder]))!.length + 1),
      file: join(projectFolder(context), path),
    }))
    return []
  }

  /** A proxy then tries another host. The next instance that starts binds the port again. */
  #refuseConnections(): void {
    // During a change, a successor may be using the sockets.
    if (this.#state === 'idle') this.#sockets.closeExcept()
  }

  #copyOf(release: Release): CopySpec {
    const { version, root = '', settings, start } = release
    // A build in the start script would remove files that the running release serves.
    const variant = start?.before === undefined ? undefined : runKey(release)
    return { name: this.#name, version, root, persist: settings?.persist ?? [], variant }
  }

  #noteDowntime({ release, ownsPort }: RunningRelease, hasStoppedFirst: boolean): void {
    if (ownsPort || release.start?.isSimple === false)
      this.#note(`each rollout stops ${this.#name} first, and so loses requests; ${whyNotShared(release)}`)
    else if (hasStoppedFirst) this.#note('the old version was stopped first, because it could not share its port')
  }

  #noteHiddenFolder({ release, context: { shipped } }: RunningRelease): void {
    if (release.start === undefined || !hasHiddenFolder(shipped.copy)) return
    const fault = "Express's sendFile refuses a path with a hidden folder, unless it gets the option 'root'"
    this.#note(`${this.#name} runs in ${shipped.copy}, and ${fault}`)
  }

  async #noteVanishingAssets(old: Release, next: Release): Promise<void> {
    const { port, assets } = next.settings ?? {}
    if (next.start === undefined || port === undefined || assets !== undefined || old.version === next.version) return
    const advise = (folders: readonly string[]): string[] => {
      const risk = 'pages that are open can no longer load the hashed files of the old version'
      const cure = `deploy with --assets ${folders.join()} to keep them, or with --no-assets if no page loads them`
      return folders.length === 0 ? [] : [`${risk}: ${cure}`]
    }
    const finding = this.#store.copies.vanishingAssets(this.#copyOf(old), this.#copyOf(next))
    await this.#noteAll('the files of its versions could not be compared', finding.then(advise))
  }

  /** It also retires the old working copy, unless a command still runs there. */
  async #noteLeftBehind(old: Release, next: Release): Promise<void> {
    if (this.#copyUsers.values().some(({ id }) => id === old.id)) return
    const listing = this.#store.copies.leftBehind(this.#copyOf(old), this.#copyOf(next))
    await this.#noteAll('the files that its old version wrote could not be listed', listing)
  }

  /** The change stands, so an error here is only reported. */
  async #noteAll(failure: string, work: Promise<readonly string[]>): Promise<void> {
    const notes = await work.catch((error: unknown) => [`${this.#name}: ${failure}: ${describeError(error)}`])
    for (const note of notes) this.#note(note)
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
  const isKnownGood = rollout !== undefined && (rollout.outcome === 'passed' || rollout.isProven === true)
  return !isKnownGood || old?.hasHealthyInstance() === true
}

function hasTrial({ rollout }: Release): boolean {
  return rollout?.outcome === 'on trial' && rollout.isProven !== true && rollout.trialMs !== 0
}

/** For the error of a release that started beside the old one. */
function adviseStopFirst(error: unknown, { start, settings }: Release): unknown {
  // The message quotes the program's error or its last output. Node's code reaches the host only as that text.
  if (!(error instanceof GreenroomError) || !error.message.includes('EADDRINUSE')) return error
  const share = start === undefined && settings?.port === undefined ? '. With --port, later versions can share it' : ''
  const advice = `the old version still runs: if it holds that address, add --stop-first${share}`
  return new GreenroomError('DEPLOY_FAILED', `${error.message}\n${advice}`)
}
