// Every root serves `topicPublisher`, also one that uses no topic. So this file imports none of the implementation.
import type { SignedRecord } from '../../discovery/records/record.ts'
import type { Discovery } from '../../discovery/shell/discovery.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { TOPIC_PUBLISHER } from './builtins.ts'
import type { PublisherAnswer } from './messages.ts'

interface PublisherRequest {
  readonly publisher: string
  readonly record: unknown
  readonly route: readonly string[]
}

/**
 * Merges the publisher's record, so that every later subscription calls the publisher. Then passes the request on along
 * its route, or answers it.
 *
 * @param subscribes tells the publisher of the present subscriptions, and returns whether there are any
 */
export async function answerPublisher(
  { discovery, rpc }: ActorRuntime,
  caller: string,
  { publisher, record, route: [next, ...rest] }: PublisherRequest,
  subscribes: () => Promise<boolean>,
): Promise<PublisherAnswer> {
  // The next root would blame this one for an invalid record.
  if (!isSignedRecord(record) || !(await discovery.learn(caller, record)))
    throw new InvalidArgument("the record of a topic's publisher was not accepted")
  if (next !== undefined)
    return await ask(rpc.portal({ name: next, id: next, addresses: [] }), TOPIC_PUBLISHER, publisher, record, rest)
  return [await subscribes(), neighbourRoots(discovery)]
}

/** The roots that discovery has links to, including those whose records have not arrived yet. */
export function neighbourRoots({ state: { links, registry } }: Discovery): string[] {
  return [...links.keys()].filter((peerId) => registry.stored(peerId)?.record.parent === undefined)
}

function isSignedRecord(value: unknown): value is SignedRecord {
  const { bytes, signature } = (value ?? {}) as Partial<SignedRecord>
  return bytes instanceof Uint8Array && signature instanceof Uint8Array
}
