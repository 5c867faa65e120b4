import { WATCH } from '../durable/kind/protocol.ts'
import { InvalidArgument, NotExposed } from '../node/errors/errors.ts'
import { untilCancelled } from '../node/scopes/cancel-scope.ts'
import type { CallScope } from '../rpc/caller/call-scope.ts'
import { EntityAttempts } from './entity-attempts.ts'
import type { KeyWatch } from './key-watch.ts'
import type { MeshParts } from './mesh-parts.ts'
import { followAtMembers } from './old-releases.ts'

/** Follows a key through all passing failures, until the scope is cancelled or the watch is refused. */
export async function followKey(parts: MeshParts, watch: KeyWatch, scope: CallScope): Promise<void> {
  // The encoding would turn half of a surrogate pair into another key.
  if (!watch.key.isWellFormed()) throw new InvalidArgument('the key has half of a surrogate pair: use toWellFormed()')
  const attempts = new EntityAttempts(parts.session, parts.directory, watch.kind)
  await followAtGateway(parts, attempts, watch, scope)
  await followAtMembers(attempts, watch, scope)
}

/** Returns only for an invited page whose gateway, or all members, are too old to share watches. */
async function followAtGateway(
  { session, commits }: MeshParts,
  attempts: EntityAttempts,
  { kind, name, key, onValue, onInterrupted }: KeyWatch,
  scope: CallScope,
): Promise<void> {
  const tracked = name === WATCH ? commits.track(`${kind}/${key}`) : undefined
  const attempt = async (onProgress: () => void): Promise<void> => {
    const connection = await session.whenConnected(scope, async (connected) => connected, Infinity)
    if (connection.welcome.sharesWatches !== true) return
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
  } catch (error) {
    if (session.welcome.user !== undefined || !((error as Error).cause instanceof NotExposed)) throw error
  } finally {
    tracked?.end()
  }
}
