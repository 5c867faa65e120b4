// Finds the user's own line in a stack.
import { join, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { isError } from '../../node/errors/is-error.ts'
import { placeInProgram } from '../../node/errors/stack-place.ts'
import { runningBundle } from '../../nursery/process/child-entry.ts'

const LAYERS = 'node rpc discovery telemetry nursery features patterns durable deploy startup testing'.split(' ')
const LIBRARY = runningBundle?.sources ?? fileURLToPath(new URL('../..', import.meta.url))
/** A linked copy of greenroom is outside `node_modules`. A frame has a URL or a path. */
const OWN_FOLDERS = LAYERS.map((layer) => join(LIBRARY, layer, sep)).flatMap((path) => [path, pathToFileURL(path).href])
const MAX_CAUSES = 3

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

export function showPlace(place: string | undefined): string {
  return place === undefined ? '' : ` (${place})`
}

function placeInOwnStack({ stack = '', message }: Error): string | undefined {
  // A message can quote the stack of another program.
  const frames = (message.includes('\n') ? stack.replace(message, '') : stack).split('\n')
  return placeInProgram(frames.filter((frame) => !OWN_FOLDERS.some((folder) => frame.includes(folder))).join('\n'))
}
