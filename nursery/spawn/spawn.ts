import { randomBytes } from 'node:crypto'
import type { Metadata } from '../../discovery/records/metadata.ts'
import { noteInterrupted } from '../../node/scopes/cancellation-errors.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { beginWait, endWait, withNamedWait } from '../../node/scopes/waits.ts'
import type { Target } from '../../rpc/caller/target.ts'
import type { ExposedModule } from '../../rpc/functions/exposed.ts'
import { TREE_KEY_BYTES } from '../../rpc/wire/tree-auth.ts'
import type { BootModule } from '../process/boot-message.ts'
import { ActorProcess, type ProcessEvents } from '../process/actor-process.ts'
import type { ActorRuntime } from '../runtime/actor-runtime.ts'
import { MAX_DEPTH } from '../process/orphan-guard.ts'
import { checkSpareFiles } from '../process/spare-files.ts'
import { type BootRequest, inheritedSettings, makeBootMessage } from '../runtime/make-boot-message.ts'
import type { ActorSpec } from '../process/actor-spec.ts'
import type { OutputListener } from '../process/actor-output.ts'
import { loggedOutput } from '../runtime/kept-output.ts'
import type { PlacedCarrier } from '../placement/placed-carrier.ts'
import { type ChildRecorder, whyCancelled } from '../events/report.ts'
import { endWithBoot, spawnSpan } from '../runtime/telemetry.ts'
import { setUpChild } from './run-setup.ts'
import type { Setup } from '../process/setup-options.ts'
import { featuresOf, spawnedData } from '../runtime/feature.ts'

/** One start of a child. */
interface Spawn {
  readonly spec: ActorSpec
  readonly recorder: ChildRecorder
  readonly onOutput: OutputListener | undefined
  /** The settings that it inherits from features. */
  readonly settings: object
  readonly trace: string | undefined
}

let placing: { readonly PlacedCarrier: typeof PlacedCarrier } | undefined

/** Loads remote placement on first use, because few programs need it. @throws GreenroomError `ONLY_A_GUEST` */
export async function loadPlacement(runtime: ActorRuntime): Promise<void> {
  for (const feature of featuresOf(runtime)) feature.placement?.check?.(runtime)
  if (placing !== undefined) return
  checkSpareFiles()
  placing = await import('../placement/placed-carrier.ts')
}

/**
 * Starts an actor locally or on another host. For another host, await {@link loadPlacement} first.
 *
 * @param avoid peer id of a hosting root that was just lost
 * @throws InvalidArgument if the tree would be too deep
 */
export function spawnActor(
  runtime: ActorRuntime,
  spec: ActorSpec,
  recorder: ChildRecorder,
  avoid?: string,
): ActorProcess {
  const span = spawnSpan(spec, runtime.self, recorder.restartCount)
  const settings = { ...inheritedSettings(runtime), ...spec.settings }
  const keep: OutputListener = (fd, lines) =>
    loggedOutput(runtime, spec.name, process.host?.id ?? runtime.self.id).write(fd, lines)
  const spawn = { spec, recorder, settings, trace: span?.trace, onOutput: spec.stdio === 'log' ? keep : spec.onOutput }
  const process = spec.on === undefined ? spawnLocal(runtime, spawn) : spawnRemote(runtime, spawn, avoid)
  recorder.spawned(process)
  void process.ready.then(
    () => runtime.children.add(process),
    () => {},
  )
  if (span !== undefined) void endWithBoot(span, process.ready)
  return process
}

function spawnLocal(runtime: ActorRuntime, { spec, recorder, settings, trace, onOutput }: Spawn): ActorProcess {
  const { self, options: own, carriers } = runtime
  const { name, startMethod, stdio, limits } = spec
  if (own.depth + 1 > MAX_DEPTH)
    throw new InvalidArgument(
      `'${name}' would be ${own.depth + 1} levels below its root, but the limit is ${MAX_DEPTH}`,
    )
  // The child processes of a terminated thread could not be reaped.
  if (own.isThread && startMethod !== 'thread')
    throw new InvalidArgument(
      `'${name}' cannot be a process, because its parent is a thread: use startMethod 'thread', or start ${self.name} as a process`,
    )
  const process = new ActorProcess(
    (events) => carriers.start(startMethod, { name, stdio, onOutput, launcher: spec.launcher, limits }, events),
    makeBootMessage(
      runtime,
      {
        ...requestFrom(runtime, spec),
        modules: spec.modules.map(requireExposed),
        trace,
        answer: startMethod === 'warm' ? runtime.discovery.initialSync() : undefined,
      },
      settings,
    ),
    spec,
    startMethod,
    { ...eventsOf(runtime, recorder, () => settings), onGone: (id) => runtime.discovery.childEnded(id) },
  )
  if (startMethod === 'warm') {
    const refill = (): void => carriers.pool?.refill()
    // Refill only after this start, because booting replacements would slow it.
    process.ready.then(refill, refill)
  }
  return process
}

/** The remote actor gets a new tree key, so that its hosting root cannot read this tree's error stacks. */
function spawnRemote(
  runtime: ActorRuntime,
  { spec, recorder, settings, trace, onOutput }: Spawn,
  avoid?: string,
): ActorProcess {
  const { PlacedCarrier: Carrier } = placing!
  const treeKey = new Uint8Array(randomBytes(TREE_KEY_BYTES))
  let carrier: PlacedCarrier
  return new ActorProcess(
    (events) => {
      carrier = new Carrier({ runtime, spec, on: spec.on!, avoid, onOutput }, events)
      return carrier
    },
    makeBootMessage(runtime, { ...requestFrom(runtime, spec), treeKey, trace }, settings),
    spec,
    'process',
    eventsOf(runtime, recorder, () => carrier.order!),
  )
}

/** @param child returns the child's settings, or its order */
function eventsOf(runtime: ActorRuntime, recorder: ChildRecorder, child: () => object): ProcessEvents {
  return {
    spawnedData: () => spawnedData(runtime, child()),
    // A remote actor's hosting root announces its exit to the mesh.
    onGone: () => {},
    isOwnerStopping: () => runtime.scope.cancelled || runtime.discovery.draining.signal.aborted,
    onStep: (step, why) => recorder.step(step, why),
    onAskedToEnd: (reason) => recorder.askedToEnd(whyCancelled(reason)),
    onObserved: (items) => runtime.observation.receiveFromChild(items),
  }
}

function requestFrom(runtime: ActorRuntime, spec: ActorSpec): BootRequest {
  const own = runtime.options
  const { name, statespace, metadata, logLevel, graceMs, drainMs, limits } = spec
  return {
    name,
    modules: [],
    statespace,
    metadata: { ...inherited(own.metadata), ...metadata },
    hasSetup: spec.setup === undefined ? undefined : true,
    logLevel,
    graceMs,
    drainMs,
    limits,
  }
}

/** Leaves out a handle's methods, which cannot be sent to a thread. */
function requireExposed(module: ExposedModule | string): BootModule {
  if (typeof module !== 'string') {
    const { namespace, url, servesExports = false }: BootModule = module
    return { namespace, url, servesExports }
  }
  throw new InvalidArgument(
    `module '${module}' is a string, which works only with the 'on' option: pass the module returned by expose()`,
  )
}

/** A child inherits only its parent's program version. */
function inherited({ version }: Metadata): Metadata {
  return version === undefined ? {} : { version }
}

/**
 * Waits until the actor has booted and run its set-up.
 *
 * @throws BootFailed or Cancelled, only after the process has exited
 */
export async function untilReady(
  runtime: ActorRuntime,
  process: ActorProcess,
  recorder: ChildRecorder,
  setup: Setup | undefined,
): Promise<Target> {
  const target = await withNamedWait(`starting ${process.name}`, () =>
    process.ready.catch(async (error: unknown) => {
      await process.exited
      throw error
    }),
  )
  // A warm actor reports ready before its parent has its record.
  if (process.startMethod === 'warm') await Promise.race([runtime.discovery.whenRegistered(target.id), process.exited])
  runtime.rpc.explainDeath(
    target.id,
    process.exited.then(({ death }) => death),
  )
  const child = { target, process, settings: process.bootSettings }
  for (const feature of featuresOf(runtime)) {
    const ready = feature.childReady?.(child, runtime)
    if (ready !== undefined) await ready
  }
  if (setup !== undefined) {
    const settingUp = beginWait(`setting up ${process.name}`)
    await setUpChild(runtime, process, target, setup).finally(() => endWait(settingUp))
  }
  recorder.up(target.id)
  return target
}

/**
 * The last step of a start. The actor may have been cancelled after it was ready but before the start returned.
 *
 * @throws Cancelled after the process has exited
 */
export async function throwIfStopped({ name, endedFor, exited }: ActorProcess): Promise<void> {
  if (endedFor === undefined) return
  await exited
  noteInterrupted(endedFor, `starting ${name}`)
  throw endedFor
}
