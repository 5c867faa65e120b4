// Runs a key's function for an incoming call.
import type { GreenroomError } from '../../../node/errors/errors.ts'
import { type CancelScope, currentScope, untilCancelled } from '../../../node/scopes/cancel-scope.ts'
import type { Task } from '../../../rpc/callee/task.ts'
import { copyValue, encode } from '../../../rpc/codec/codec.ts'
import { isPlain, transferable } from '../../../rpc/codec/transferable.ts'
import { Encoded } from '../../../rpc/codec/value-writer.ts'
import { mayIntercept } from '../../../rpc/functions/intercept.ts'
import { keyMoved } from '../kind/key-moved.ts'
import { KeyTask } from '../kind/key-scopes.ts'
import type { KindFunction } from '../kind/kind.ts'
import type { Key } from './key.ts'
import type { Shard } from './shard.ts'

const MAY_HAVE_RUN =
  "the call was cut off and may have run: repeat it if that is safe, as with({ retry: 'idempotent' }) does"
const STREAM_ENDED = "the stream has ended: open it again, as with({ retry: 'idempotent' }) does"

/** A call that its shard has admitted. Until `task.started` is set, the caller may send it again. */
export interface KeyRequest {
  readonly fn: KindFunction
  /** A promise only if a schema is asynchronous. */
  readonly args: readonly unknown[] | Promise<readonly unknown[]>
  readonly isNested: boolean
  readonly task: Task
  readonly shard: Shard
  readonly key: Key
  /** Returns the error with which the caller looks for the owner again. */
  refuse(): GreenroomError
}

/** Returns a promise only if it must wait. */
export function serveCall(request: KeyRequest): unknown {
  const { key, args } = request
  const waiting = key.lock(currentScope())
  if (waiting !== undefined || !key.isReady || args instanceof Promise) return callWhenReady(request, waiting)
  return callLocked(request, args)
}

async function callWhenReady(request: KeyRequest, waiting: Promise<void> | undefined): Promise<unknown> {
  await waiting
  const args = await prepare(request)
  return await callLocked(request, args)
}

/** Opens the key, and returns the checked arguments. It needs the lock, and gives it up if it throws. */
async function prepare(request: KeyRequest): Promise<readonly unknown[]> {
  const { key, shard, task } = request
  let opening: Promise<void> | undefined
  try {
    const args = await request.args
    assertWanted(request)
    opening = key.isReady ? undefined : key.open()
    if (opening !== undefined) await untilCancelled(currentScope(), opening)
    return args
  } catch (error) {
    // `open` outlasts its caller's cancel. If it then fails, the next call tries again and gets that error.
    void Promise.allSettled([opening]).then(() => key.unlock())
    if (shard.isEnding) throw request.refuse()
    // An error of `open` may look like a refusal, but the caller must get it.
    task.started = shard.takes(request.isNested) && !task.cancelled
    throw error
  }
}

function assertWanted(request: KeyRequest): void {
  currentScope().throwIfCancelled()
  if (!request.shard.takes(request.isNested)) throw request.refuse()
}

/** It needs the lock, and gives it up when the function has ended. */
function callLocked(request: KeyRequest, args: readonly unknown[]): unknown {
  const { fn, key } = request
  const life = key.life!
  const scope = new KeyTask(life, currentScope())
  scope.holds = key.path
  key.task = scope
  let isRunning = false
  try {
    assertWanted(request)
    request.task.started = true
    const result = scope.run(fn.call, life.state, ...args)
    if (!isThenable(result)) return replyOf(request, result)
    isRunning = true
    return awaitResult(request, scope, life.follow(scope.run(() => Promise.resolve(result))))
  } finally {
    if (!isRunning) endCall(key, scope)
  }
}

async function awaitResult(request: KeyRequest, scope: KeyTask, running: Promise<unknown>): Promise<unknown> {
  const unlink = scope.followRequest()
  try {
    return replyOf(request, await running)
  } catch (error) {
    throw isCutOff(request) ? moved(request, MAY_HAVE_RUN) : error
  } finally {
    unlink?.()
    endCall(request.key, scope)
  }
}

/** The reply is sent after the lock is free, so it must not share objects with the state. */
function replyOf(request: KeyRequest, result: unknown): unknown {
  if (isCutOff(request)) throw moved(request, MAY_HAVE_RUN)
  if (isPlain(result)) return result
  const what = `the result of ${request.fn.id}`
  return mayIntercept() ? copyValue(result, what) : new Encoded(encode(transferable(result, what)))
}

function endCall(key: Key, scope: KeyTask): void {
  scope.holds = undefined
  scope.end()
  key.task = undefined
  key.noteUse()
  key.unlock()
}

/** @param streaming cancelled when the owner serves no more streams */
export async function* serveStream(admit: () => KeyRequest, streaming: CancelScope): AsyncGenerator<unknown> {
  const request = admit()
  const { fn, key, task } = request
  if (key.isReady && !(request.args instanceof Promise)) assertWanted(request)
  else await openForStream(request)
  const life = key.life!
  const scope = new KeyTask(life, currentScope())
  const ended = Promise.withResolvers<unknown>()
  // The task's cancel also reaches a producer that waits for its reader.
  const unlinks = [scope.followRequest(), ...[life, streaming].map((one) => one.onCancel((why) => task.cancel(why)))]
  // The stream itself reports the outcome.
  life.follow(ended.promise).catch(() => {})
  life.streams += 1
  task.started = true
  let items: AsyncIterator<unknown> | undefined
  try {
    const args = await request.args
    items = scope.run(() => (fn.call(life.state, ...args) as AsyncIterable<unknown>)[Symbol.asyncIterator]())
    for (;;) {
      const { done, value } = await untilCancelled(scope, scope.run(items.next.bind(items)))
      if (done === true || isCutOff(request)) return
      yield value
    }
  } finally {
    life.streams -= 1
    key.noteUse()
    for (const unlink of unlinks) unlink?.()
    const returned = scope.run(async () => await items?.return?.()).finally(() => scope.end())
    ended.resolve(returned)
    // oxlint-disable-next-line no-unsafe-finally
    if (life.cancelled || streaming.cancelled || isCutOff(request)) throw moved(request, STREAM_ENDED)
    await returned
  }
}

async function openForStream(request: KeyRequest): Promise<void> {
  await request.key.lock(currentScope())
  await prepare(request)
  request.key.unlock()
}

function isCutOff({ shard, key }: KeyRequest): boolean {
  return !shard.isHeld() || key.life?.cancelled !== false
}

function moved({ shard, key }: KeyRequest, what: string): GreenroomError {
  return keyMoved(shard.kind.name, key.name, what)
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as Partial<PromiseLike<unknown>> | undefined)?.then === 'function'
}
