import type { Debugger } from 'node:inspector'
import { CAPTURE_SCRIPT } from '../protocol.ts'
import { type InspectorEvent, InspectorSession } from './inspector-session.ts'
import { Outbox } from './outbox.ts'
import { type AgentContext, PauseHold } from './pause-hold.ts'
import { ShippedPaths } from './shipped-paths.ts'
import { Sources } from './sources.ts'

/** These domains lead to other threads. A client that paused the agent's would cut itself off. */
const OTHER_THREADS = /^(NodeWorker|Target)\./
/** The fields of the protocol's messages that name a script. */
const SCRIPT_FIELDS = new Set(['url', 'embedderName'])
const INVALID_REQUEST = -32_600

type Breakpoint = Partial<Debugger.SetBreakpointByUrlParameterType>

interface Command {
  readonly id: number
  readonly method: string
  readonly params?: object | null
}

/**
 * Connects a DevTools client to the actor's inspector, and holds deadlines while the client has it paused. The client
 * knows shipped code by the user's paths.
 */
export async function* tunnel(context: AgentContext, messages: AsyncIterable<string>): AsyncGenerator<string> {
  const paths = context.config.shipped && new ShippedPaths(context.config.shipped)
  const toStore = paths && (await breakpointsInStore(paths))
  const session = new InspectorSession(context.config.threadId)
  const outbox = new Outbox()
  const send = (message: object): void => outbox.push(JSON.stringify(message, paths && scriptsShownBy(paths)))
  let hold: PauseHold | undefined
  const release = (): void => {
    hold?.release()
    hold = undefined
  }
  const leavesBreakpoint = stepOutOfBreakpoints(session, new Sources(context.config))
  session.onEvent = (event) => {
    if (leavesBreakpoint(event)) return
    if (event.method === 'Debugger.paused') hold ??= new PauseHold(context, session)
    if (event.method === 'Debugger.resumed') release()
    send(event)
  }
  const forward = ({ id, method, params }: Command): void => {
    if (OTHER_THREADS.test(method)) return send({ id, result: {} })
    // Many commands of this domain resume the thread.
    if (method.startsWith('Debugger.')) hold?.skipTime()
    if (method === 'Debugger.disable') release()
    const moved = method === 'Debugger.setBreakpointByUrl' ? toStore?.(params ?? {}) : undefined
    session.send(method, moved ?? params ?? undefined, (reply) => send({ id, ...reply }))
  }
  const forwardAll = async (): Promise<void> => {
    for await (const text of messages) {
      try {
        forward(JSON.parse(text) as Command)
      } catch {
        send({ error: { code: INVALID_REQUEST, message: 'a message must be a JSON object with an id and a method' } })
      }
    }
  }
  forwardAll().then(
    () => outbox.end(),
    (error: unknown) => outbox.fail(error),
  )
  try {
    yield* outbox.read()
  } finally {
    hold?.skipTime()
    session.close()
    release()
  }
}

function scriptsShownBy({ show }: ShippedPaths): (key: string, value: unknown) => unknown {
  return (key, value) => (typeof value === 'string' && SCRIPT_FIELDS.has(key) ? show(value) : value)
}

/** Returns a function that moves a breakpoint from the user's paths to the stored files, if it names any. */
async function breakpointsInStore(paths: ShippedPaths): Promise<(wanted: Breakpoint) => Breakpoint | undefined> {
  const places = (await paths.list()).map((stored) => ({ stored, shown: stored.map(paths.show) }))
  return ({ url, urlRegex, ...position }) => {
    const pattern = urlRegex === undefined ? undefined : new RegExp(urlRegex)
    const found = places.filter(({ shown }) => shown.some((one) => one === url || pattern?.test(one)))
    if (found.length === 0) return undefined
    const patterns = found.flatMap(({ stored }) => stored.map((one) => `^${RegExp.escape(one)}$`))
    return { ...position, urlRegex: [...patterns, ...(urlRegex === undefined ? [] : [urlRegex])].join('|') }
  }
}

/**
 * `breakpoint()` pauses inside the library, so this steps out to its caller. The returned listener says whether an
 * event belongs to those steps, which the client must not see.
 */
function stepOutOfBreakpoints(session: InspectorSession, sources: Sources): (event: InspectorEvent) => boolean {
  let isLeaving = false
  return ({ method, params }) => {
    if (method === 'Debugger.scriptParsed') sources.add(params as Debugger.ScriptParsedEventDataType)
    if (method !== 'Debugger.paused') return isLeaving && method === 'Debugger.resumed'
    const [top] = (params as Debugger.PausedEventDataType).callFrames
    const file = top === undefined ? '' : sources.fileOf(top)
    isLeaving = file === CAPTURE_SCRIPT || (isLeaving && sources.isHidden(file))
    if (isLeaving) session.send('Debugger.stepOut', {})
    return isLeaving
  }
}
