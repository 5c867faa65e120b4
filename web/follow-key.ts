import { WATCH } from '../durable/kind/protocol.ts'
import { InvalidArgument } from '../node/errors/errors.ts'
import { untilCancelled } from '../node/scopes/cancel-scope.ts'
import type { CallScope } from '../rpc/caller/call-scope.ts'
import { EntityAttempts } from './entity-attempts.ts'
import type { KeyWatch } from './key-watch.ts'
import type { MeshParts } from './mesh-parts.ts'

/** Follows a key through all passing failures, until the scope is cancelled or the watch is refused. */
export async function followKey(
  { session, directory, commits }: MeshParts,
  { kind, name, key, onValue, onInterrupted }: KeyWatch,
  scope: CallScope,
): Promise<void> {
  // The encoding would turn half of a surrogate pair into another key.
  if (!key.isWellFormed()) throw new InvalidArgument('the key has half of a surrogate pair: use toWellFormed()')
  const attempts = new EntityAttempts(session, directory, kind)
  const tracked = name === WATCH ? commits.track(`${kind}/${key}`) : undefined
  const attempt = async (onProgress: () => void): Promise<void> => {
    const connection = await session.whenConnected(scope, async (connected) => connected, Infinity)
    const watches = await untilCancelled(scope, connection.watches())
    let shownCommits = 0
    const show = (): void => tracked?.show({ connection: connection.number, commits: shownCommits })
    const listener = {
      onValue: (value: unknown): void => {
        onProgress()
        onValue(value)
        show()
      },
      onCommits: (count: number): void => {
        shownCommits = count
        show()
      },
    }
    await watches.follow(`${kind}#${name}`, key, scope, listener).finally(onInterrupted)
  }
  try {
    await attempts.atGateway(scope, attempt)
  } finally {
    tracked?.end()
  }
}
