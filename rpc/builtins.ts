// The built-ins behind the methods of a portal.
import { InvalidArgument } from '../node/errors/errors.ts'
import type { OptionType } from '../node/input/read-options.ts'
import type { Need } from './access/needs.ts'
import { DRAIN_OPTIONS } from './caller/call-options.ts'
import { defineBuiltin, orElse, returns, rightTo, unchecked } from './functions/define-builtin.ts'
import { MAX_FUNCTION_ID } from './functions/exposed.ts'

const functionId: OptionType<string> = (id) => {
  if (typeof id === 'string' && id.length <= MAX_FUNCTION_ID) return id
  throw new InvalidArgument('the function id is missing or too long')
}

/** Returns nothing, even while the actor boots. */
export const PING = defineBuiltin({ name: 'ping', needs: 'nothing', args: [] })

/**
 * Drains the actor, and then cancels it with a reason that begins `it was drained: `. Returns whether all calls finished
 * and their answers arrived. The answer to a yamux ping, sent after the last reply, confirms that.
 */
export const DRAIN = defineBuiltin({
  name: 'drain',
  needs: 'end',
  args: [
    ['drainMs?', orElse(DRAIN_OPTIONS.drainMs)],
    ['why?', unchecked<string>()],
    ['as?', unchecked<string>()],
  ],
  result: returns<boolean>(),
})

/**
 * Returns nothing, or fails with `NotGranted`.
 *
 * @needs `call` of that function
 */
export const CHECK_CALL = defineBuiltin({
  name: 'checkCall',
  needs: ([id]) => [rightTo('call', id)],
  args: [['function', unchecked<string>()]],
})

// Spreading an object of shared fields would keep these two built-ins in the bundle for pages.
const INVOKE_ARGS = [
  ['function', functionId],
  ['as', unchecked<string>()],
  ['...args', unchecked<readonly unknown[]>()],
] as const

/**
 * Calls an exposed function and emits an `act` event.
 *
 * @needs `call` of that function
 */
export const INVOKE = defineBuiltin({
  name: 'call',
  needs: needsOfInvoke,
  args: INVOKE_ARGS,
  result: returns<unknown>(),
  runsUserCode: true,
})

/**
 * The same as `call`, for a function that streams.
 *
 * @needs `call` of that function
 */
export const INVOKE_STREAM = defineBuiltin({
  name: 'stream',
  kind: 'stream',
  needs: needsOfInvoke,
  args: INVOKE_ARGS,
  result: returns<unknown>(),
  runsUserCode: true,
})

/** Whether this is a built-in through which `portal.invoke` calls an exposed function. */
export function isInvoke(id: string): boolean {
  return id === INVOKE.id || id === INVOKE_STREAM.id
}

function needsOfInvoke(
  [given, _as, ...args]: readonly unknown[],
  needsOf: (id: string, args: readonly unknown[]) => Need[],
): Need[] {
  const id = typeof given === 'string' ? given : '*'
  if (isInvoke(id)) return ['own tree']
  // The wrapper emits an event, which a peer without rights must not be able to cause.
  return needsOf(id, args).map((need) => (need === 'nothing' || need.startsWith('membership') ? 'own tree' : need))
}
