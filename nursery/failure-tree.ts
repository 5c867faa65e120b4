import { describeError, RemoteActorError, showActor } from '../node/errors/errors.ts'
import { isError, isSuppressed } from '../node/errors/is-error.ts'

/** Lines in a failed nursery's message. @limit Internal */
// The last line counts the omitted failures.
export const MAX_TREE_LINES = 200
/** Causes shown for each failure. @limit Internal */
export const MAX_TREE_CAUSES = 8

export interface Failure {
  readonly error: unknown
  /** The local code that threw, such as `the block` or `task watch`. Missing for an actor's failure. */
  readonly by?: string | undefined
}

/** Formats a nursery's failures as a text tree, with nested nurseries as branches. */
export function failureTree(actor: string, failures: readonly Failure[]): string {
  const lines = [`${failures.length} failures in a nursery of ${actor}:`]
  for (const [i, failure] of failures.entries()) {
    const [first = '', ...rest] = describeFailure(failure).split('\n')
    const isLast = i === failures.length - 1
    const room = MAX_TREE_LINES - lines.length - 1
    if (rest.length + 1 > room) {
      lines.push(`└─ … and ${failures.length - i} more of ${failures.length}`)
      break
    }
    lines.push(`${isLast ? '└─' : '├─'} ${first}`, ...rest.map((line) => `${isLast ? '  ' : '│ '} ${line}`))
  }
  return lines.join('\n')
}

function describeFailure({ error, by }: Failure): string {
  return `${by === undefined || error instanceof RemoteActorError ? '' : `${by}: `}${describe(error, 0)}`
}

function describe(error: unknown, depth: number): string {
  try {
    if (error instanceof RemoteActorError) {
      const route = error.path.length > 1 ? ` (via ${error.path.slice(1).join(', ')})` : ''
      return `${showActor(error.origin)}${route} raised ${describe(error.cause, depth)}`
    }
    const text = describeError(error)
    if (!isError(error) || depth >= MAX_TREE_CAUSES) return text
    if (isSuppressed(error))
      return `${describe(error.suppressed, depth + 1)}\nthen a disposal raised ${describe(error.error, depth + 1)}`
    // Skip a cause that the message already quotes.
    const isQuoted = error.cause === undefined || text.includes(describeError(error.cause))
    return isQuoted ? text : `${text}\ncaused by ${describe(error.cause, depth + 1)}`
  } catch {
    return describeError(error)
  }
}
