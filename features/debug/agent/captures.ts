import type { Debugger, Profiler } from 'node:inspector'
import { GreenroomError } from '../../../node/errors/errors.ts'
import { sleep } from '../../../node/scopes/timeouts.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { userPaths } from '../../code/user-paths.ts'
import { INTERRUPT_MS } from '../limits.ts'
import type { FrameView, StuckReport } from '../protocol.ts'
import { localsOf } from './expressions.ts'
import { type Inspector, InspectorSession } from './inspector-session.ts'
import { Outbox } from './outbox.ts'
import { type AgentContext, PauseHold } from './pause-hold.ts'
import { PausedFrames } from './paused-frames.ts'
import { type CodePlaces, Sources } from './sources.ts'

const STUCK_RADIUS = 2
const STEP_MS = 1_000

export async function captureStack({ config }: AgentContext): Promise<StuckReport> {
  const session = new InspectorSession(config.threadId)
  return await readStack(session, config.actor.name, config).finally(() => session.close())
}

/** Pauses an actor for a moment, and reads its stack. */
export async function readStack(session: Inspector, actor: string, places: CodePlaces): Promise<StuckReport> {
  const sources = new Sources(places)
  const paused = Promise.withResolvers<Debugger.PausedEventDataType>()
  let isPaused = false
  let isOwnPause = false
  session.onEvent = ({ method, params }) => {
    if (method === 'Debugger.scriptParsed') sources.add(params as Debugger.ScriptParsedEventDataType)
    if (method !== 'Debugger.paused') return
    isPaused = true
    paused.resolve(params as Debugger.PausedEventDataType)
  }
  try {
    session.send('Debugger.enable', {}, () => {
      // Another viewer's pause must outlast this look.
      isOwnPause = !isPaused
      if (isOwnPause) session.send('Debugger.pause', {})
    })
    const event = await waitAtMost(INTERRUPT_MS, paused.promise)
    if (event === undefined)
      throw new GreenroomError(
        'DEBUG_FAILED',
        `${actor} ran no JavaScript for ${INTERRUPT_MS} ms: it may be blocked in native code, such as execSync, which cannot be interrupted`,
      )
    const stack = new PausedFrames(session, sources, event.callFrames)
    const frames = (await stack.describe()).map(async ({ locals: names = [], outer: _, ...frame }, index) => {
      const locals = await stack.run(index, localsOf(names))
      return {
        ...frame,
        ...sources.excerpt(frame, STUCK_RADIUS),
        locals: 'value' in locals ? (locals.value as FrameView['locals']) : [],
      }
    })
    return { frames: await Promise.all(frames) }
  } finally {
    if (isOwnPause) session.send('Debugger.resume', {})
  }
}

/** Yields the text of a `.cpuprofile` file. */
export async function* captureProfile({ config }: AgentContext, ms: number): AsyncGenerator<string> {
  const session = new InspectorSession(config.threadId)
  try {
    await session.post('Profiler.enable')
    if (config.byParent === undefined) await session.post('Profiler.start')
    else await startInLoop(session)
    await sleep(ms)
    const { profile } = await session.post<Profiler.StopReturnType>('Profiler.stop')
    if (config.shipped !== undefined) {
      const show = userPaths(config.shipped)
      for (const { callFrame } of profile.nodes) callFrame.url = show(callFrame.url)
    }
    // In pieces, because a long profile exceeds the size of one value. The flag keeps surrogate pairs together.
    for (const [piece] of JSON.stringify(profile).matchAll(/.{1,65536}/gsu)) yield piece
  } finally {
    session.close()
  }
}

/**
 * Starts the profiler, which cannot name a loop that was optimised before. One step discards that code. The actor stays
 * paused until the profiler runs, because V8 optimises the loop again within milliseconds.
 */
async function startInLoop(session: InspectorSession): Promise<void> {
  let wasPaused = false
  let onPaused = (): void => {
    wasPaused = true
  }
  session.onEvent = ({ method }) => {
    if (method === 'Debugger.paused') onPaused()
  }
  await session.post('Debugger.enable')
  if (!wasPaused) {
    for (const command of ['Debugger.pause', 'Debugger.stepInto']) {
      session.send(command, {})
      const paused = Promise.withResolvers<void>()
      onPaused = paused.resolve
      await waitAtMost(STEP_MS, paused.promise)
    }
  }
  await session.post('Profiler.start')
  if (!wasPaused) session.send('Debugger.resume', {})
  await session.post('Debugger.disable')
}

/** Yields the text of a `.heapsnapshot` file. The snapshot blocks the actor, so it counts as a pause. */
export async function* captureHeap(context: AgentContext): AsyncGenerator<string> {
  const session = new InspectorSession(context.config.threadId)
  const outbox = new Outbox()
  session.onEvent = ({ method, params }) => {
    if (method === 'HeapProfiler.addHeapSnapshotChunk') outbox.push((params as { chunk: string }).chunk)
  }
  const hold = new PauseHold(context, session)
  session.send('HeapProfiler.takeHeapSnapshot', {}, ({ error }) => {
    hold.release()
    if (error === undefined) outbox.end()
    else outbox.fail(new GreenroomError('DEBUG_FAILED', error.message))
  })
  hold.skipTime()
  try {
    yield* outbox.read()
  } finally {
    session.close()
  }
}
