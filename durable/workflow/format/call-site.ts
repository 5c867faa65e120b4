// Reads stacks, mostly to find the user's own line.
import { join, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { isError } from '../../../node/errors/is-error.ts'
import { placeInProgram } from '../../../node/errors/stack-place.ts'
import { runningBundle } from '../../../nursery/process/child-entry.ts'

const LAYERS = 'node rpc discovery telemetry nursery features patterns durable deploy startup testing'.split(' ')
const LIBRARY = runningBundle?.sources ?? fileURLToPath(new URL('../../..', import.meta.url))
/** A linked copy of greenroom is outside `node_modules`. A frame has a URL or a path. */
const OWN_FOLDERS = LAYERS.map((layer) => join(LIBRARY, layer, sep)).flatMap((path) => [path, pathToFileURL(path).href])
const MAX_CAUSES = 3
/** The usual ten frames can end before the user's. */
const DEEP_FRAMES = 100

/** Returns the user's first file and line in the stack of an error, or else of its cause, as `order.ts:12`. */
export function placeOfError(error: unknown, causesLeft: number = MAX_CAUSES): string | undefined {
  try {
    if (!isError(error)) return undefined
    return placeInOwnStack(error) ?? (causesLeft > 0 ? placeOfError(error.cause, causesLeft - 1) : undefined)
  } catch {
    // A getter of the error has thrown. The error is reported without a place.
    return undefined
  }
}

/** Returns the file and line at which the code has called `flow`, as ` (order.ts:12)`, or nothing if the stack lacks them. */
export function showCallSite(site: Error | undefined): string {
  return showPlace(placeOfError(site))
}

/** Returns an error whose stack reaches the code that is calling `flow`. */
export function currentSite(): Error {
  return withErrorSetting('stackTraceLimit', DEEP_FRAMES, () => new Error('an operation'))
}

export function showPlace(place: string | undefined): string {
  return place === undefined ? '' : ` (${place})`
}

/** The built-in function that has caused a call of a promise hook. Undefined if other code has. */
export function builtInCallerOf(hook: (...args: never[]) => unknown): NodeJS.CallSite | undefined {
  // Node adds a frame of its own if there are several hooks.
  const caller = framesAbove(hook, 2).find(
    (one) => !one.isAsync() && one.getFileName()?.startsWith('node:internal/promise_') !== true,
  )
  return caller?.getLineNumber() === null ? caller : undefined
}

/** The running code's index in each `Promise.all`, or similar call, that the async stack shows. */
export function currentBranch(): number[] {
  return framesAbove(currentBranch, DEEP_FRAMES).flatMap((frame) => frame.getPromiseIndex() ?? [])
}

/** Says why this process cannot read its call stack, if it cannot. A race would then pass for a plain promise. */
export function whyNoTraces(): string | undefined {
  if (framesAbove(whyNoTraces, 1).length === 1) return undefined
  return 'workflows must trace calls, but this process cannot set Error.prepareStackTrace or Error.stackTraceLimit: serve them without --frozen-intrinsics, or whatever else locks those'
}

function framesAbove(callee: (...args: never[]) => unknown, limit: number): NodeJS.CallSite[] {
  const holder: { stack?: string | NodeJS.CallSite[] } = {}
  const capture = (): typeof holder.stack => {
    withErrorSetting('stackTraceLimit', limit, () => Error.captureStackTrace(holder, callee))
    return holder.stack
  }
  const stack = withErrorSetting('prepareStackTrace', (_: unknown, frames: unknown) => frames, capture)
  return Array.isArray(stack) ? stack : []
}

/** No other code runs while the setting differs. */
function withErrorSetting<T>(name: keyof ErrorConstructor, value: unknown, read: () => T): T {
  const before: unknown = Reflect.get(Error, name)
  Reflect.set(Error, name, value)
  try {
    return read()
  } finally {
    Reflect.set(Error, name, before)
  }
}

function placeInOwnStack({ stack = '', message }: Error): string | undefined {
  // A message can quote the stack of another program.
  const frames = (message.includes('\n') ? stack.replace(message, '') : stack).split('\n')
  return placeInProgram(frames.filter((frame) => !OWN_FOLDERS.some((folder) => frame.includes(folder))).join('\n'))
}
