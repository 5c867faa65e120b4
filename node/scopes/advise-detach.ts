import type { Cancelled } from '../errors/errors.ts'

const advisedCancels = new WeakSet<Cancelled>()

/** Adds the cause and the cure to a reason's message. A new error would not do: scopes know a reason by its identity. */
export function adviseDetach(reason: Cancelled, functionId: string | undefined): void {
  if (advisedCancels.has(reason)) return
  advisedCancels.add(reason)
  const what = functionId === undefined ? 'a block' : `a block of ${functionId}`
  const cure = 'if others share a timer, a connection or a queue that was begun there, begin it in detach()'
  const message = `${reason.message}. This work runs in ${what} that has ended: ${cure}`
  reason.stack &&= reason.stack.replace(reason.message, () => message)
  reason.message = message
}
