import type { ChildProcess, SpawnOptions } from 'node:child_process'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { shortVersion } from '../../features/code/format/manifest.ts'
import type { Cancelled } from '../../node/errors/errors.ts'
import { isHeld } from '../../node/scopes/holds.ts'
import { MAX_TIMEOUT_MS } from '../../node/scopes/timeouts.ts'
import { hasSignals } from '../../node/system/platform.ts'
import { actorSpec, nurserySettings } from '../../nursery/nursery-options.ts'
import type { ActorSpec } from '../../nursery/process/actor-spec.ts'
import type { BootModule } from '../../nursery/process/boot-message.ts'
import { registerCaller } from '../../nursery/runtime/drain.ts'
import type { DrainParticipant } from '../../nursery/runtime/drain-participant.ts'
import { childSettings } from '../../nursery/runtime/feature.ts'
import { SupervisedActor } from '../../nursery/supervision/supervised-actor.ts'
import type { ChildExit } from '../../nursery/supervision/supervisor.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import type { ExposedModule } from '../../rpc/functions/exposed.ts'
import { COLLECT_GARBAGE, type DeployedStart, SET_UP_DEPLOYED } from '../builtins.ts'
import type { Release } from '../records/deployment.ts'
import { instanceVariables } from './instance-environment.ts'
import { limitMemory, MEMORY_KILL_FACTOR } from './memory-limit.ts'
import { spawnWithPipes } from './output-pipes.ts'
import type { PreloadLink } from './preload-link.ts'
import type { ReleaseContext } from './release-context.ts'
import type { RunInstance, Runner } from './runner.ts'

/** The actor times its own set-up. Its root waits this much longer, in case it is blocked. @limit Internal */
const BLOCKED_START_MS = 2_000

/** Runs a deployed file as a child actor of the root. */
export class FileRunner implements Runner {
  readonly #context: ReleaseContext
  readonly #instance: RunInstance
  readonly #variables: NodeJS.ProcessEnv
  readonly #actor: SupervisedActor
  #link: PreloadLink | undefined
  /** The end of the latest process and its helpers. */
  #ended = Promise.resolve()

  constructor(context: ReleaseContext, instance: RunInstance) {
    this.#context = context
    this.#instance = instance
    this.#variables = instanceVariables(context, instance.index)
    this.#actor = new SupervisedActor(context.runtime, this.#spec(), 'permanent', instance.recorder, () => {})
  }

  get id(): string {
    return this.#actor.id
  }

  get graceMs(): number {
    return this.#actor.spec.graceMs
  }

  get isPaused(): boolean {
    const child = this.#context.runtime.children.find(this.id)
    return child !== undefined && isHeld(child.carrier)
  }

  async start(link: PreloadLink, onExit: (exit: ChildExit) => void): Promise<void> {
    this.#link = link
    await this.#actor.start((exit) => void this.#ended.then(() => onExit(exit)))
    if (this.#context.release.settings?.port !== undefined) void this.#joinDrain(link)
  }

  async finishCalls(): Promise<void> {
    await this.#actor.drain()
  }

  /** An actor's SIGTERM handlers are a part of its stop. */
  async finishWork(): Promise<void> {}

  async stop(reason: Cancelled): Promise<void> {
    try {
      await this.#actor.stop(reason)
    } finally {
      await this.#ended
    }
  }

  kill(why: string): void {
    const { children, self } = this.#context.runtime
    void children.find(this.id)?.destroy(self.name, why)
  }

  /** An actor reports its errors itself. */
  lastOutput(): string {
    return ''
  }

  /** An operator can drain the actor directly. It then waits for its callers, so the root poses as one. */
  async #joinDrain(link: PreloadLink): Promise<void> {
    const { drain, rpc } = this.#context.runtime
    const { name, id, addresses } = this.#actor
    const participant: DrainParticipant = {
      onPeerDraining: async (peer) => {
        if (peer === id && link.isServing) await link.finishRequests()
      },
    }
    drain.participants.add(participant)
    // The call fails if the process has ended, and the exit is reported.
    registerCaller(rpc.portal({ name, id, addresses })).catch(() => {})
    await this.#ended
    drain.participants.delete(participant)
  }

  #spec(): ActorSpec {
    const { runtime, name, release, shipped, startMs, output, filter } = this.#context
    const { memoryMb } = release.settings ?? {}
    const spec = specOf(name, release, join(shipped.copy, release.entry), startMs)
    // A child takes its store from its parent, and would not read the variable.
    const store = childSettings(runtime, { store: this.#variables['GREENROOM_STORE'] })
    return {
      ...spec,
      // The actor's own limit kills it. On Windows it is the only one, because the root cannot measure a process there.
      limits: memoryMb === undefined ? {} : { memoryMb: hasSignals ? MEMORY_KILL_FACTOR * memoryMb : memoryMb },
      settings: { ...spec.settings, ...store, shipped },
      onOutput: output.write,
      launcher: { spawn: (...args) => this.#spawn(...args), filterOutput: filter },
    }
  }

  #spawn(command: string, args: readonly string[], options: SpawnOptions): ChildProcess {
    const link = this.#link!
    const env = { ...options.env, ...this.#variables }
    // Without `--port`, a file's servers listen as they always have.
    if (this.#context.release.settings?.port !== undefined)
      Object.assign(env, link.variables(), { NODE_OPTIONS: `${link.nodeOption} ${env['NODE_OPTIONS'] ?? ''}` })
    const { child, ended } = spawnWithPipes(command, args, { ...options, env })
    this.#ended = ended
    link.connect(child)
    this.#limitMemory(child)
    return child
  }

  #limitMemory(child: ChildProcess): void {
    const { runtime, release } = this.#context
    const { memoryMb } = release.settings ?? {}
    if (memoryMb === undefined || child.pid === undefined || !hasSignals) return
    const collectGarbage = async (): Promise<void> => {
      const { name, id, addresses } = this.#actor
      await ask(runtime.rpc.portal({ name, id, addresses }), COLLECT_GARBAGE)
    }
    const limited = {
      pid: child.pid,
      measured: 'process',
      collectGarbage,
      onExceeded: this.#instance.onOverMemory,
      kill: (why: string) => this.kill(why),
    } as const
    child.once('exit', limitMemory(limited, memoryMb))
  }
}

/**
 * The actor of a deployed file.
 *
 * @param file the module's path on this host
 * @param startMs how long its import may take, and then its set-up
 */
export function specOf(name: string, release: Release, file: string, startMs: number): ActorSpec {
  const { version, entry, groups, main, drainMs } = release
  const settings = nurserySettings({ bootTimeoutMs: startMs }, 0, undefined)
  const url = pathToFileURL(file).href
  const module: BootModule = { url, namespace: undefined, servesExports: true }
  return {
    ...actorSpec(name, { version: shortVersion(version), drainMs, stdio: 'prefix' }, settings, 'process'),
    modules: [module as ExposedModule],
    setup: {
      builtin: SET_UP_DEPLOYED.id,
      functionId: main ?? entry,
      groups,
      args: [{ url, main, startMs } satisfies DeployedStart],
      timeoutMs: Math.min(MAX_TIMEOUT_MS, startMs + BLOCKED_START_MS),
    },
  }
}
