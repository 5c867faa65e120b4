import { placeInProgram } from '../../node/errors/stack-place.ts'

const OWN_FOLDER = new URL('.', import.meta.url).pathname

/** Returns the file and line at which the code has called `flow`, as ` (order.ts:12)`, or nothing if the stack lacks them. */
export function showCallSite(site: Error | undefined): string {
  const frames = site?.stack?.split('\n').filter((frame) => !frame.includes(OWN_FOLDER))
  const place = placeInProgram(frames?.join('\n'))
  return place === undefined ? '' : ` (${place})`
}
