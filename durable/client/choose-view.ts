// A gateway's side of kind/view-choices.ts.
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { type ErrorScreen, errorScreenOf } from '../../rpc/access/users.ts'
import { decode } from '../../rpc/codec/codec.ts'
import { errorsIn } from '../../rpc/codec/hide-errors.ts'
import { isViewChoices, startOfChoices, type ViewChoices } from '../kind/view-choices.ts'

type OnValue = (bytes: Uint8Array) => void

interface RunName {
  readonly kind: string
  readonly key: string
}

/** The argument of a routed read or list. A user's gateway adds its tag, which asks for `ViewChoices`. */
export function routed(request: unknown, scope: CancelScope): unknown[] {
  const screen = errorScreenOf(scope)
  return screen === undefined ? [request] : [request, screen.tag]
}

/** Returns the view that a user gets. */
export function chooseView(screen: ErrorScreen | undefined, run: RunName, received: unknown): unknown {
  return screen !== undefined && isViewChoices(received, screen.tag) ? decode(choose(screen, run, received)) : received
}

/** Like {@link chooseView}, for the encoded values of one watch. It decodes only choices. */
export function choosingViews(screen: ErrorScreen | undefined, run: RunName, onValue: OnValue): OnValue {
  if (screen === undefined) return onValue
  const start = startOfChoices(screen.tag)
  let last: Uint8Array | undefined
  let hadChoices = false
  return (received) => {
    const hasChoices = Buffer.compare(received.subarray(0, start.length), start) === 0
    const view = hasChoices ? choose(screen, run, decode(received) as ViewChoices) : received
    hadChoices ||= hasChoices
    // A repeated view would reveal a change that it hides.
    if (!hadChoices || last === undefined || Buffer.compare(view, last) !== 0) onValue(view)
    last = view
  }
}

function choose(screen: ErrorScreen, { kind, key }: RunName, [, encoded, choices]: ViewChoices): Uint8Array {
  const error = decode(encoded)
  const parts = errorsIn(error)
  const refused = [...parts.keys()].filter((at) => !screen.isShown(parts[at]))
  const [[firstHidden], view] =
    choices.find(([hidden]) => refused.every((at) => hidden.includes(at))) ?? choices.at(-1)!
  if (firstHidden !== undefined)
    screen.logHidden(`the run ${JSON.stringify(key)} of ${kind}`, error, parts[firstHidden])
  return view
}
