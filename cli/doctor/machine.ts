import { once } from 'node:events'
import { accessSync, constants, existsSync, lstatSync } from 'node:fs'
import { createServer } from 'node:net'
import { availableParallelism, freemem, loadavg, networkInterfaces, totalmem } from 'node:os'
import { dirname, join } from 'node:path'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { type KnownMesh, knownMeshes } from '../../admin.ts'
import { isOwn, othersMay, runtimeDirectory, stateDirectory, userDirectory } from '../../node/system/platform.ts'
import { describeFailure } from '../kit/command-error.ts'
import { readContexts } from '../kit/mesh/contexts.ts'
import { bundleLoader, runningBundle } from '../../nursery/process/child-entry.ts'
import { type Finding, note, ok, problem, warning } from '../kit/views/finding.ts'

/** An open file limit below this is too low for a large mesh. */
export const LEAST_OPEN_FILES = 1_024
/** Below this fraction of free memory, a machine starts to swap or kill processes. */
export const LEAST_FREE_SHARE = 0.05
/** Above this load average per CPU, replies are delayed. */
export const MOST_LOAD = 4
/** Milliseconds for which this process samples its timer delay. */
const LOOP_WATCH_MS = 120
/** Maximum healthy timer delay of an idle process, in milliseconds. */
export const MOST_LATE_MS = 50

export interface MachineFacts {
  readonly node: string
  /** Undefined if unknown or unlimited. */
  readonly openFiles: number | undefined
  readonly freeShare: number
  readonly loadPerProcessor: number
  readonly lateMs: number
  readonly runtime: { readonly path: string; readonly wrong: string | undefined }
  readonly state: { readonly path: string; readonly wrong: string | undefined }
  readonly contextsWrong: string | undefined
  /** IP addresses that other machines could reach. */
  readonly outward: readonly string[]
  /** Undefined when the mesh could not be determined. */
  readonly mesh: KnownMesh | undefined
  /** The result for `--port`, if given. */
  readonly port: { readonly number: number; readonly taken: string | undefined } | undefined
}

export async function readMachine(mesh: string | undefined, port: number | undefined): Promise<MachineFacts> {
  return {
    node: process.versions.node,
    openFiles: openFiles(),
    // On macOS, only the second counts the caches that the system can drop. In a container, only the first does.
    freeShare: Math.max(freemem(), process.availableMemory()) / totalmem(),
    loadPerProcessor: loadavg()[0]! / availableParallelism(),
    lateMs: await measureTimerDelay(),
    runtime: readRuntimeDirectory(),
    state: readStateDirectory(),
    contextsWrong: failureOf(readContexts),
    outward: Object.values(networkInterfaces()).flatMap((all = []) =>
      all.filter(({ internal, scopeid = 0 }) => !internal && scopeid === 0).map(({ address }) => address),
    ),
    mesh: mesh === undefined ? undefined : await readKnown(mesh),
    port: port === undefined ? undefined : { number: port, taken: await whyTaken(port) },
  }
}

async function readKnown(mesh: string): Promise<KnownMesh> {
  return (await knownMeshes()).find(({ name }) => name === mesh) ?? { name: mesh, joined: false, programs: 0 }
}

/** Turns facts about the machine into findings. */
export function judgeMachine(facts: MachineFacts): Finding[] {
  const { openFiles: files, freeShare, loadPerProcessor, lateMs, runtime, state, outward, mesh } = facts
  return [
    ok('node', `Node ${facts.node}`),
    runtime.wrong !== undefined
      ? problem(
          'directory',
          `${runtime.path}: ${runtime.wrong}`,
          'programs of this user cannot find each other: set XDG_RUNTIME_DIR to a directory of your own, or fix this one',
        )
      : ok('directory', `local programs find each other through ${runtime.path}`),
    state.wrong === undefined
      ? ok('state', `secrets, identities and bans are saved in ${state.path}`)
      : warning(
          'state',
          `${state.path}: ${state.wrong}`,
          'a mesh cannot be saved for the next boot: set XDG_STATE_HOME to a writable directory of your own',
        ),
    facts.contextsWrong === undefined
      ? ok('contexts', 'the contexts can be read')
      : problem('contexts', facts.contextsWrong, 'fix the file, or delete it and add the contexts again'),
    files === undefined || files >= LEAST_OPEN_FILES
      ? ok('files', `a process may have ${files ?? 'any number of'} open files`)
      : warning(
          'files',
          `a process may have only ${files} open files`,
          `each connection uses one: raise the limit with 'ulimit -n 8192', or LimitNOFILE= of a service`,
        ),
    freeShare >= LEAST_FREE_SHARE
      ? ok('memory', `${Math.round(freeShare * 100)} % of the memory is free`)
      : warning(
          'memory',
          `only ${(freeShare * 100).toFixed(1)} % of the memory is free`,
          "processes may be killed, or swapped out and taken for dead: 'greenroom top --sort memory' shows which actors use the most",
        ),
    loadPerProcessor <= MOST_LOAD
      ? ok('load', `the load average is ${loadPerProcessor.toFixed(1)} per CPU`)
      : warning(
          'load',
          `the load average is ${loadPerProcessor.toFixed(1)} per CPU`,
          "answers come late, and roots may be suspected: 'greenroom top --sort cpu' shows the busiest actors",
        ),
    lateMs <= MOST_LATE_MS
      ? ok('timers', `timers are ${lateMs.toFixed(1)} ms late at most`)
      : warning(
          'timers',
          `timers of an idle process are up to ${Math.round(lateMs)} ms late here`,
          'the machine is overloaded or was paused: move work away, or give it more CPUs',
        ),
    outward.length > 0
      ? ok(
          'interfaces',
          `this machine has the addresses ${outward.slice(0, 4).join(', ')}${outward.length > 4 ? ' and others' : ''}`,
        )
      : note(
          'interfaces',
          'this machine has only loopback addresses',
          'no other machine can connect to it: bring its network up if it should be in a mesh of several machines',
        ),
    ...(facts.port === undefined ? [] : [judgePort(facts.port)]),
    ...(mesh === undefined ? [] : [judgeKnown(mesh)]),
  ]
}

/** Says whether this install's dependencies load as one script, or module by module. */
export async function judgeBoot(): Promise<Finding> {
  const reason = runningBundle === undefined ? await whyNoBundle() : runningBundle.whyNotLinked
  if (reason === undefined) return ok('boot', 'actors load the bundle, which has the installed version of each package')
  return note(
    'boot',
    `actors load the installed modules, because ${reason}`,
    'this is safe, but each start takes longer; see "Updating dependencies" in docs/reference/launching.md',
  )
}

async function whyNoBundle(): Promise<string> {
  const patched = (await bundleLoader())?.patchedModule()
  return patched === undefined ? 'the command runs without its bundle' : `${patched} is patched`
}

function judgeKnown({ name, joined, founded = false, programs }: KnownMesh): Finding {
  if (joined || founded || programs > 0)
    return ok(
      'mesh',
      `${joined ? 'this machine has joined' : founded ? 'this machine has saved' : 'programs here are in'} mesh '${name}', ${programs} of its programs run here`,
    )
  return problem(
    'mesh',
    `this machine knows no mesh '${name}'`,
    `'greenroom up --mesh ${name}' creates it, 'greenroom join <invitation>' joins an existing one, and 'greenroom context list' shows your contexts`,
  )
}

function judgePort({ number, taken }: NonNullable<MachineFacts['port']>): Finding {
  if (taken === undefined) return ok('port', `port ${number} is free`)
  return warning(
    'port',
    `port ${number} cannot be listened on: ${taken}`,
    taken.includes('EACCES')
      ? 'use a port from 1024 up, or allow the program to bind privileged ports'
      : `unless the resident root is using it, stop the program that is ('ss -ltnp sport = :${number}' shows it), or choose another port with 'greenroom up --port'`,
  )
}

function openFiles(): number | undefined {
  const report = process.report
  // The report would otherwise do a reverse DNS lookup for every connection.
  Object.assign(report, { excludeNetwork: true })
  const { userLimits } = report.getReport() as { userLimits?: { open_files?: { soft?: unknown } } }
  const soft = userLimits?.open_files?.soft
  return typeof soft === 'number' ? soft : undefined
}

async function measureTimerDelay(): Promise<number> {
  const delays = monitorEventLoopDelay({ resolution: 10 })
  delays.enable()
  await new Promise((resolve) => setTimeout(resolve, LOOP_WATCH_MS))
  delays.disable()
  return Math.max(0, delays.max / 1e6 - 10)
}

function readRuntimeDirectory(): MachineFacts['runtime'] {
  const path = userDirectory(runtimeDirectory())
  return { path, wrong: failureOf(() => checkDirectory(path, dirname(path))) }
}

function readStateDirectory(): MachineFacts['state'] {
  const path = join(stateDirectory(), 'greenroom')
  let nearest = path
  while (!existsSync(nearest) && dirname(nearest) !== nearest) nearest = dirname(nearest)
  return {
    path,
    wrong: failureOf(() => checkDirectory(path, nearest)) ?? failureOf(() => accessSync(nearest, constants.W_OK)),
  }
}

function checkDirectory(path: string, above: string): void {
  lstatSync(above)
  const stat = lstatSync(path, { throwIfNoEntry: false })
  if (stat === undefined) return
  if (!stat.isDirectory()) throw new Error('it is not a directory')
  if (!isOwn(stat)) throw new Error(`it belongs to user ${stat.uid}`)
  if (othersMay('use', stat)) throw new Error('other users can access it')
}

function failureOf(check: () => unknown): string | undefined {
  try {
    check()
    return undefined
  } catch (error) {
    return describeFailure(error)
  }
}

async function whyTaken(port: number): Promise<string | undefined> {
  const server = createServer()
  try {
    await once(server.listen(port, '0.0.0.0'), 'listening')
    return undefined
  } catch (error) {
    return describeFailure(error)
  } finally {
    server.close()
  }
}
