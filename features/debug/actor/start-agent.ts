import { randomUUID } from 'node:crypto'
import { on, once } from 'node:events'
import { dirname, extname, join, sep } from 'node:path'
import { createInterface } from 'node:readline'
import type { Duplex } from 'node:stream'
import { pathToFileURL } from 'node:url'
import { serialize } from 'node:v8'
import { threadId, Worker, type WorkerOptions } from 'node:worker_threads'
import { targetOf } from '../../../discovery/records/actor-info.ts'
import { describeError, GreenroomError } from '../../../node/errors/errors.ts'
import { punched } from '../../../node/network/connections/connection-kinds.ts'
import { isExternalAddress } from '../../../node/network/connections/multiaddrs.ts'
import { outsideScopes } from '../../../node/scopes/cancel-scope.ts'
import { withLoopTimeout } from '../../../node/scopes/loop-timer.ts'
import { threadEnvironment } from '../../../node/system/platform.ts'
import type { Target } from '../../../rpc/caller/target.ts'
import type { ActorProcess } from '../../../nursery/process/actor-process.ts'
import { childEntry, runningBundle } from '../../../nursery/process/child-entry.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { settingsOf } from '../../../nursery/runtime/feature.ts'
import { code } from '../../code/feature.ts'
import { AGENT_START_MS } from '../limits.ts'
import type { AgentConfig } from '../protocol.ts'
import { grantsOf } from './access.ts'

const LAYERS = [
  'node',
  'rpc',
  'discovery',
  'telemetry',
  'nursery',
  'features',
  'patterns',
  'durable',
  'deploy',
  'startup',
]
const AGENT_CODE = `
const { url, config } = require('node:worker_threads').workerData
import(url).then(({ runAgent }) => runAgent(require('node:v8').deserialize(Buffer.from(config, 'base64'))))
`

/** Starts the agent of the current actor. */
export function startAgent(runtime: ActorRuntime): Worker {
  const { name, id } = runtime.self
  const { shipped } = settingsOf(runtime, code)
  return startWorker(workerOptions(runtime, { actor: { name, id }, threadId, shipped }))
}

/** Starts an agent for a child without the help of the child's thread. Returns the agent's address. */
export async function startChildAgent(runtime: ActorRuntime, child: ActorProcess, viewer: string): Promise<Target> {
  const { name, id, carrier } = child
  const parent = { ...runtime.self, addresses: runtime.network.nearby() }
  const options = workerOptions(runtime, {
    actor: { name, id },
    threadId: carrier.threadId ?? 0,
    shipped: settingsOf({ options: child.bootSettings }, code).shipped,
    byParent: { parent, viewer, grants: grantsOf(runtime, viewer), meetAt: meetingPoints(runtime, viewer) },
  })
  try {
    return await withLoopTimeout(AGENT_START_MS, async (signal) => {
      if (carrier.debugPipe !== undefined) return await askGuard(carrier.debugPipe, options, signal)
      return (await once(startWorker(options), 'message', { signal }))[0] as Target
    })
  } catch (cause) {
    throw new GreenroomError('DEBUG_FAILED', `the debug agent of ${name} did not start: ${describeError(cause)}`, {
      cause,
    })
  }
}

/** The peers to which an agent connects, because its viewer may not be able to dial it. It follows the requester's route. */
export function meetingPoints(
  { network: { routes }, discovery }: ActorRuntime,
  requester: string,
  viewer?: Target,
): Target[] {
  const targetsOf = (ids: string[]): Target[] =>
    ids.flatMap((id) => discovery.state.registry.get(id) ?? []).map(targetOf)
  const direct = routes.carrierTo(requester)
  const relay = routes.relayTo(requester)
  if (relay !== undefined) return targetsOf([relay])
  if (direct !== undefined && punched.has(direct)) return targetsOf([...routes.recent])
  const hasDialled = direct?.direction === 'outbound' && isExternalAddress(direct.remoteAddr.toString())
  return hasDialled && viewer !== undefined ? [viewer] : []
}

async function askGuard(pipe: Duplex, options: WorkerOptions, signal: AbortSignal): Promise<Target> {
  const id = randomUUID()
  const lines = createInterface({ input: pipe })
  try {
    pipe.write(`${JSON.stringify({ id, code: AGENT_CODE, options })}\n`)
    for await (const [line] of on(lines, 'line', { signal, close: ['close'] })) {
      const answer = JSON.parse(line as string) as { id: string; agent?: Target; error?: string }
      if (answer.id !== id) continue
      if (answer.agent === undefined) throw new Error(answer.error)
      return answer.agent
    }
    throw new Error('the process has exited')
  } finally {
    lines.close()
    // Closing pauses the pipe, which another request may be reading.
    pipe.resume()
  }
}

function startWorker(options: WorkerOptions): Worker {
  const worker = outsideScopes(() => new Worker(AGENT_CODE, options))
  // A failure of the agent must not crash the actor. Viewers see their connection close.
  worker.on('error', () => {}).unref()
  return worker
}

function workerOptions(
  runtime: ActorRuntime,
  own: Pick<AgentConfig, 'actor' | 'threadId' | 'shipped' | 'byParent'>,
): WorkerOptions {
  checkInspector(runtime)
  const entry = childEntry()
  const library = extname(entry) === '.mjs' ? dirname(entry) : join(entry, '..', '..', '..')
  const hidden = libraryFolders()
  const config: AgentConfig = { ...own, secrets: runtime.options.secrets.valid(), relay: runtime.relay, hidden }
  const url = pathToFileURL(join(library, 'features', 'debug', 'agent', `agent${extname(entry)}`)).href
  return {
    name: 'greenroom debug agent',
    eval: true,
    workerData: { url, config: serialize(config).toString('base64') },
    // Keeps the program's preloads out of this thread.
    execArgv: [],
    env: threadEnvironment(),
    stdout: true,
    stderr: true,
  }
}

/** The folders with greenroom's own code. The bundle's library has the names of the separate modules. */
export function libraryFolders(): string[] {
  const entry = childEntry()
  const root = runningBundle?.sources ?? join(import.meta.dirname, '..', '..', '..')
  const modules = LAYERS.map((layer) => join(root, layer))
  return [...(extname(entry) === '.mjs' ? [dirname(entry)] : []), ...modules].map((folder) => folder + sep)
}

function checkInspector({ options }: ActorRuntime): void {
  const refuse = (why: string): never => {
    throw new GreenroomError('DEBUG_FAILED', `${options.name} cannot be debugged: ${why}`)
  }
  if (options.sharesProcess === true) refuse("it shares a test's process: use Node's --inspect")
  if (!process.features.inspector) refuse('this Node was built without the inspector')
  for (const right of ['inspector', 'worker'])
    if (process.permission?.has(right) === false) refuse(`Node's --permission needs --allow-${right}`)
}
