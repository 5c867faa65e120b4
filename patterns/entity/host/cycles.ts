import { splitPath } from '../store/format.ts'
import { backoffMs } from '../../../node/async/backoff.ts'
import { pause, waitAtMost } from '../../../node/async/wait-at-most.ts'
import { CancelScope, currentScope } from '../../../node/scopes/cancel-scope.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { ENTITY_WAITS } from '../builtins.ts'
import type { EntityClient } from '../client/client.ts'
import { callCycle, type TurnCall } from '../turn.ts'

/** The first and the longest time between two searches for a cycle. */
const SEARCH_AFTER_MS = 100
const MAX_SEARCH_AFTER_MS = 1_000
/** Entities that one search for a call cycle visits. A longer cycle ends at its deadline. @limit Entities */
const MAX_CYCLE_KEYS = 256

/** Throws `CALL_CYCLE` once the entity that a nested call waits for turns out to wait for that call's chain. */
export async function findCycle(client: EntityClient, { path, chain }: TurnCall): Promise<never> {
  const scopes = [currentScope()]
  // The waits are read one after another, so a single find may mix moments.
  for (let searches = 0, finds = 0; ; searches++) {
    await pause(finds > 0 ? SEARCH_AFTER_MS : backoffMs(searches, SEARCH_AFTER_MS, MAX_SEARCH_AFTER_MS), { scopes })
    const way = await wayBack(client, path, chain)
    finds = way === undefined ? 0 : finds + 1
    if (finds === 2) throw callCycle([...chain.slice(chain.indexOf(way!.at(-1)!)), ...way!])
  }
}

/** Follows the waits from one path to any of `held`. */
async function wayBack(client: EntityClient, from: string, held: readonly string[]): Promise<string[] | undefined> {
  const ways = new Map([[from, [from]]])
  for (const [path, way] of ways) {
    if (held.includes(path)) return way
    for (const next of await waitsOf(client, path))
      if (!ways.has(next) && ways.size < MAX_CYCLE_KEYS) ways.set(next, [...way, next])
  }
  return undefined
}

async function waitsOf(client: EntityClient, path: string): Promise<string[]> {
  const { kind, key } = splitPath(path)
  const member = client.membersOf(kind).choose(key)
  if (member === undefined) return []
  const scope = currentScope()
  // The question is not cancelled, because a busy member would not acknowledge that in time.
  const asked = CancelScope.beside(scope).run(async () => await ask(member.portal, ENTITY_WAITS, path).catch(() => []))
  const waits = await waitAtMost(MAX_SEARCH_AFTER_MS, asked, { scopes: [scope] })
  return Array.isArray(waits) ? waits.filter((one) => typeof one === 'string') : []
}
