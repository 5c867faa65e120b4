import type { Socket } from 'node:net'
import type { AccessMessage, BootMessage, PrepareMessage } from '../../nursery/process/boot-message.ts'
import { type EarlyStream, openEarly } from '../../discovery/shell/neighbours.ts'
import { isCancellationError, isAnyCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { Cancelled, describeError } from '../../node/errors/errors.ts'
import { type Network, startNetwork } from '../../node/network/network.ts'
import { type Identity, openIdentity } from '../../node/network/security/identity.ts'
import { areaLog, setLogLevel } from '../../node/actor/log.ts'
import { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import { ownProcess } from '../../node/system/process-tuning.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { encodeFailure } from '../../rpc/codec/error-codec.ts'
import { LANE_PROTOCOL } from '../../rpc/wire/protocol.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { asCrash } from '../../nursery/runtime/crash.ts'
import type { BootFailure } from '../../nursery/runtime/feature.ts'
import { exitSteps } from '../../nursery/runtime/exit-step.ts'
import { FEATURES } from '../features.ts'
import { startRuntime } from '../runtime/start-runtime.ts'
import { ParentRequests } from './parent-requests.ts'
import { useChildEntry } from '../../nursery/process/child-entry.ts'
import { importModules } from './import-module.ts'
import { startOrphanGuard } from '../../nursery/process/orphan-guard.ts'
import { hasWhyCode, toCancelled, toSentCancel, whyOf } from '../../node/errors/why-code.ts'
import type { ActorLimits } from '../../nursery/process/limits.ts'
import { useLimits } from '../../nursery/process/node-options.ts'
import { openParentChannel } from './parent-channel.ts'
import { ignoreTerminalErrors } from '../root/process-signals.ts'
import { warmUp } from './warm-up.ts'
import { hasOwnHandler, noteHandledSigterm, noteStopSignal } from '../../nursery/process/stop-signal.ts'
import { applyEnvironment } from '../../nursery/process/environment.ts'
import { resolveTypeScriptImports } from '../../nursery/process/typescript-imports.ts'
import { asCause, because } from '../../node/history/causes.ts'
import { exposeSkipTime } from '../../node/scopes/clock.ts'
import { actOnRejection } from '../../node/scopes/unhandled-cancels.ts'

/**
 * The entry file of a child process or thread. It imports no user code until the parent has sent the list of modules
 * over the IPC channel.
 */

let runtime: ActorRuntime | undefined
let self = { name: `process ${process.pid}`, id: '' }
/** Whether errors that are sent to the parent include stack traces. */
let stacks = true
let prepared:
  | { identity: Identity; runningNetwork: Network; early: EarlyStream; warm: { relay: string | undefined } }
  | undefined
let requests: ParentRequests | undefined
let secrets: MeshSecrets | undefined
/** The latest secrets and bans that arrived during the boot. */
let access: AccessMessage | undefined
let booted: Promise<void> | undefined
let ending = false
let crashed = false

useChildEntry(process.argv[1]!)

const parent = openParentChannel({
  onMessage: (message, socket) => {
    if (message.type === 'boot') booted = boot(message)
    else if (message.type === 'socket') void routeSocket(socket, message.route)
    else if (message.type === 'prepare') void prepare(message)
    else if (message.type === 'environment') applyEnvironment(message)
    else if (message.type === 'access') admit(message)
    else if (message.type === 'cancel') void end(toCancelled(message), message.cause, message.finishMs)
    else if (message.type === 'obeySignal') void obeySigterm()
    else if (message.type === 'graceOver') stopDeferringSigterm()
    else void requests?.handle(message)
  },
  onGone: () => void end(orphanedBy('the parent')),
})
if (!parent.isThread) ownProcess()
// A debugger that interrupts a stuck actor cannot load code into it.
exposeSkipTime()
// A terminal sends SIGINT and SIGHUP to the whole process group, and some tools do so with SIGUSR2. Children leave them
// to the root, which cancels its tree in order.
process.on('SIGINT', () => {})
process.on('SIGHUP', ignoreTerminalErrors)
process.on('SIGUSR2', () => {})
process.on('uncaughtException', (error) => void crash(error))
process.on('unhandledRejection', (error) => actOnRejection(error, () => void crash(error)))

/** Prepares a warm process: does the part of the boot that is the same for every actor. */
async function prepare({ secrets: known, relay, parent: { id, addresses }, depth }: PrepareMessage): Promise<void> {
  guardProcess(depth, {})
  const identity = await openIdentity()
  secrets = new MeshSecrets(known)
  const network = await startNetwork({ identity, secret: secrets, relay, listen: 'near', gossips: false })
  await network.expect(LANE_PROTOCOL)
  network.liveness.assumeAlive(id)
  await network.reach(id, addresses)
  await warmUp()
  const early = openEarly(network, id, addresses)
  prepared = { identity, runningNetwork: network, early, warm: { relay } }
  await early.stream
  await parent.send({ type: 'prepared' })
}

async function boot(message: BootMessage): Promise<void> {
  self = { name: message.name, id: '' }
  stacks = message.stacks !== 'none'
  setLogLevel(message.logLevel)
  if (!parent.isThread) process.title = `greenroom: ${message.name}`
  if (prepared === undefined) guardProcess(message.depth, message.limits)
  let module: string | undefined
  access = undefined
  secrets ??= new MeshSecrets(message.secrets)
  secrets.set(message.secrets)
  try {
    const { identity } = prepared ?? { identity: await openIdentity() }
    void parent.send({ type: 'identified', id: identity.peerId })
    resolveTypeScriptImports([...message.preload, ...message.modules.map(({ url }) => url)])
    for (const url of message.preload) {
      module = url
      await import(url)
    }
    module = undefined
    runtime = await startRuntime({
      ...message,
      statespace: decode(message.statespace) as Record<string, unknown>,
      secrets,
      network: { listen: 'near' },
      identity,
      tellParent: async (reply) => await parent.send(reply),
      ...prepared,
      // For a cold process, the parent's answer is stale by the time it has started.
      answer: prepared && message.answer,
      ...(parent.isThread ? { isThread: true, startMethod: 'thread' } : {}),
      load: async (target) => {
        self = target
        return await importModules(message.modules, (url) => {
          module = url
        })
      },
    })
    requests = new ParentRequests(runtime, (reply) => void parent.send(reply))
    runtime.scope.onCancel((reason) => void end(reason))
    if (access !== undefined) admit(access)
    if (!parent.isThread) process.prependListener('SIGTERM', deferSigterm)
    await parent.send({ type: 'ready', target: runtime.self })
  } catch (error) {
    let failed: BootFailure = { error, module }
    // The cause may be a shortage that also keeps the feature's code from loading.
    for (const feature of FEATURES) failed = (await feature.bootFailed?.(message, failed).catch(() => {})) ?? failed
    const { error: cause, ...details } = failed
    await parent.send({ type: 'bootFailed', failure: encodeFailure(cause, self, stacks), ...details })
    await parent.exit(1)
  }
}

function orphanedBy(ancestor: 'the parent' | 'an ancestor'): Cancelled {
  return toCancelled({ by: ancestor, ...whyOf('orphaned') })
}

function guardProcess(depth: number, limits: ActorLimits): void {
  if (parent.isThread) return
  useLimits(limits)
  startOrphanGuard(depth, limits, () => void end(orphanedBy('an ancestor')))
}

/** Accepts a socket or passes it on. The socket is missing if its dialler gave up while it was queued. */
async function routeSocket(socket: Socket | undefined, route: readonly string[]): Promise<void> {
  if (socket === undefined) return
  socket.on('error', () => {})
  // Peers can find this actor shortly before its boot ends.
  await booted
  if (route.length === 0) runtime?.network.accept(socket)
  else if (runtime?.carriers.passSocket?.(socket, route) !== true) socket.destroy()
}

/** Applies new secrets and bans. */
function admit(message: AccessMessage): void {
  access = message
  secrets?.set(message.secrets)
  runtime?.applyAccess(message)
}

/**
 * Stops the actor on request. Its tasks are cancelled, clean up and reply, and then the process exits. A second request
 * ends the wait for its calls.
 *
 * @param entry the id of the history entry in which the parent recorded the request
 * @param finishMs the time of an orderly end
 */
async function end(reason: Cancelled, entry?: string, finishMs = 0): Promise<void> {
  if (ending) return crashed ? undefined : runtime?.scope.cancel(reason)
  ending = true
  if (entry !== undefined) runtime?.history?.recordedAs(reason, entry)
  requests?.flush()
  // Callers must see an orphan die like its parent, rather than receive a cancellation.
  if (hasWhyCode(reason, 'orphaned')) runtime?.rpc.silence(because(reason, runtime.options.parent?.id))
  await parent.send({ type: 'cancelled', ...toSentCancel(reason) })
  await runtime?.drain.finish(reason, finishMs)
  if (runtime !== undefined) await stopWithExitStep(runtime, reason)
  if (!crashed) await parent.exit(0)
}

async function stopWithExitStep(actor: ActorRuntime, reason: Cancelled): Promise<void> {
  const step = exitSteps.of(actor)
  if (step === undefined) return await actor.stop(reason)
  await parent.send({ type: 'needsTime', ms: step.ms })
  // Some SIGTERM handlers end the process by raising the signal again.
  process.off('SIGTERM', deferSigterm)
  await step.run(actor.stop(reason))
}

/** A service manager signals every process at once. Only the parent can tell whether the whole tree is stopping. */
function deferSigterm(): void {
  // This listener runs first, so a `once` handler is still counted.
  if (hasOwnHandler('SIGTERM')) return noteHandledSigterm()
  noteStopSignal()
  void parent.send({ type: 'signalled', drainMs: runtime?.drain.isWanted === true ? runtime.drain.limitMs : 0 })
}

/** Dies of SIGTERM now, unless the actor's own code handles that signal. */
function stopDeferringSigterm(): void {
  process.off('SIGTERM', deferSigterm)
  if (process.listenerCount('SIGTERM') === 0) process.kill(process.pid, 'SIGTERM')
}

/** Cleans up and then dies of the signal. Nobody in the mesh asked for this, so callers and supervisors see a death. */
async function obeySigterm(): Promise<void> {
  if (runtime?.drain.isWanted === true) await runtime.drain.run()
  if (ending) return
  ending = true
  const reason = new Cancelled('the operating system', 'SIGTERM was received')
  requests?.flush()
  runtime?.rpc.silence(reason)
  await runtime?.stop(reason)
  process.once('exit', stopDeferringSigterm)
  if (!crashed) await parent.exit(143)
}

/**
 * Stops the actor after an uncaught error, unless that is a cancellation error. Tasks are cancelled first, so that
 * their `finally` blocks run. The parent's shutdown escalation bounds the wait.
 */
async function crash(error: unknown): Promise<void> {
  if (isAnyCancellationError(error) || isCancellationError(error, runtime?.scope.reason)) return
  if (crashed) return areaLog('nursery').error('another uncaught error while the actor was stopping', error)
  crashed = true
  const reason = asCrash(new Cancelled(self.name, `it had an uncaught error (${describeError(error)})`))
  because(reason, asCause(error))
  const wasEnding = ending
  ending = true
  await parent.send({ type: 'crashed', failure: encodeFailure(error, self, stacks) })
  if (!wasEnding) runtime?.rpc.silence(reason)
  await runtime?.stop(reason)
  await parent.exit(1)
}
