// Runs in the deployed actor.
import { pollUntil } from '../../node/async/poll-until.ts'
import { pause, waitAtMost } from '../../node/async/wait-at-most.ts'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import type { ChildRecorder } from '../../nursery/events/report.ts'
import { checkSetupFunction } from '../../nursery/process/setup-options.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { setUpSelf } from '../../nursery/spawn/serve-setup.ts'
import { type ExposedFunction, exposedNamespace, namespacesAt } from '../../rpc/functions/exposed.ts'
import { CleanUp } from './clean-up.ts'
import { declaredReadiness } from './defer-ready.ts'
import { MainTask } from './main-task.ts'
import { printWarning } from './print-warning.ts'
import type { DeployedStart } from '../builtins.ts'
import { scaled, SETTLE_MS } from '../waits.ts'

/** A deployed actor whose children are still starting joins its groups after this much more time. @limit Internal */
// Their set-up may call those groups, and waits 10 s for a member by default.
const JOIN_DELAY_MS = 5_000

/** Between checks for starting children. Also the longest gap between two starts that count as one after the other. */
const CHILDREN_POLL_MS = 100

/** Begins the main function, and waits until the actor is ready. Returns its groups. */
export async function setUpDeployed(
  runtime: ActorRuntime,
  peer: string,
  groups: unknown,
  start: DeployedStart,
): Promise<readonly string[]> {
  const deadline = performance.now() + start.startMs
  let childrenReady: Promise<void> | undefined
  await setUpSelf(runtime, peer, groups, async () => {
    const scopes = [currentScope()]
    await beginMain(runtime, start)
    await pause(scaled(SETTLE_MS), { scopes })
    if (declaredReadiness() === 'nothing') {
      childrenReady = untilChildrenReady(runtime, deadline)
      await waitAtMost(JOIN_DELAY_MS, childrenReady, { scopes })
    }
    await untilDeclaredReady(deadline, start.startMs)
  })
  await childrenReady
  return runtime.actor.groups
}

async function beginMain(runtime: ActorRuntime, { url, main }: DeployedStart): Promise<void> {
  const task = main === undefined ? undefined : new MainTask(runtime, await findMain(runtime, url, main))
  runtime.drain.participants.add(new CleanUp(runtime, task))
}

/** The program has not asked for this wait, so its timeout fails nothing. */
async function untilChildrenReady(runtime: ActorRuntime, deadline: number): Promise<void> {
  const late = await untilChildrenStarted(runtime, deadline)
  if (late.length > 0)
    printWarning(`--start-timeout is over, so this version counts as ready; still starting: ${late.join(', ')}`)
}

async function untilDeclaredReady(deadline: number, startMs: number): Promise<void> {
  await pollUntil(() => declaredReadiness() !== 'not yet' || performance.now() >= deadline)
  if (declaredReadiness() !== 'not yet') return
  const why = `the function that deferReady() returned was not called within ${startMs} ms (--start-timeout)`
  throw new GreenroomError('DEPLOY_FAILED', why)
}

/**
 * Accepts `serve`, `shop#serve`, `my-package/shop#serve`, and the name under which the file exports an exposed function.
 *
 * @param url the deployed file
 */
async function findMain({ discovery, self }: ActorRuntime, url: string, main: string): Promise<ExposedFunction> {
  const served = functionsOf(discovery.state.registry.get(self.id)?.modules ?? [])
  const exports = (await import(url)) as Record<string, unknown>
  // The file's own functions come first, so that a re-export cannot change what a stored --main means.
  const matches = [
    named(functionsOf(namespacesAt(url)), main),
    served.filter(({ call }) => call === exports[main]).slice(0, 1),
    named(served, main),
  ]
  const [found, other] = matches.find(({ length }) => length > 0) ?? []
  if (found === undefined || other !== undefined) {
    const ids = served.map(({ id }) => id).join(', ')
    throw new InvalidArgument(`--main ${main} must name one exposed function of ${ids}`)
  }
  checkSetupFunction(found, true)
  return found
}

function functionsOf(namespaces: readonly string[]): ExposedFunction[] {
  return namespaces.flatMap((namespace) => [...(exposedNamespace(namespace)?.values() ?? [])])
}

function named(functions: readonly ExposedFunction[], main: string): ExposedFunction[] {
  const exact = functions.filter(({ id }) => id === main)
  const ending = main.includes('#') ? `/${main}` : `#${main}`
  return exact.length > 0 ? exact : functions.filter(({ id }) => id.endsWith(ending))
}

/**
 * Waits for the actors and pool workers that are starting now, and for those that follow directly.
 *
 * @param deadline by `performance.now()`
 * @returns the names of those that are still starting at the deadline
 */
async function untilChildrenStarted(runtime: ActorRuntime, deadline: number): Promise<string[]> {
  const awaited = new Set(startingChildren(runtime))
  const late = (): ChildRecorder[] => [...awaited].filter(isStarting)
  let wasStarting = awaited.size > 0
  while ((wasStarting || late().length > 0) && performance.now() < deadline) {
    wasStarting = late().length > 0
    await pause(CHILDREN_POLL_MS, { scopes: [runtime.scope] })
    // A program that retries, or starts an actor for each job, would never be done.
    if ([...awaited].some(({ ended }) => ended)) continue
    for (const child of startingChildren(runtime)) awaited.add(child)
  }
  return [...new Set(late().map(({ name }) => name))]
}

function startingChildren(runtime: ActorRuntime): ChildRecorder[] {
  return runtime.nurseries().flatMap(({ recorder }) => recorder.alive().filter(isStarting))
}

/** An actor that has no host yet does not count, because that host may join only after this deploy. */
function isStarting({ kind, state, process }: ChildRecorder): boolean {
  if (kind !== 'actor' || state !== 'starting' || process === undefined) return false
  return process.pid !== undefined || process.host !== undefined
}
