// The dashboard's requests about entities. Replicas check the rights. Their text is escaped here.
import type { IncomingMessage } from 'node:http'
import { inspect } from 'node:util'
import { ENTITY_FAILING, ENTITY_REPAIR, ENTITY_WORK } from '../../durable/admin/builtins.ts'
import { type Work, WORK_ACTS, WORK_PAGE, WORK_STATUSES, type WorkList } from '../../durable/admin/work.ts'
import { readFilters } from '../../durable/fields/read-filters.ts'
import { LIST, READ } from '../../durable/kind/protocol.ts'
import { isQueueKey } from '../../durable/kind/run-names.ts'
import { DeadlineExceeded, type Portal } from '../../index.ts'
import { readVitals } from '../../observe.ts'
import { operatorName } from '../../node/actor/operator-name.ts'
import * as option from '../../node/input/option-types.ts'
import * as shape from '../../node/input/shapes.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { readEntities } from '../../telemetry/read-entities.ts'
import { readKey } from '../kit/input/read-key.ts'
import type { MeshView } from '../kit/mesh/mesh-view.ts'
import { visible } from '../kit/output/text.ts'
import { HttpError } from '../kit/routes/guard.ts'
import { readBody } from '../kit/routes/read-request.ts'
import type { DashboardRoute } from '../kit/views/feature-view.ts'
import { askReplica, missingRight, whyUnanswered } from './ask-replica.ts'
import {
  KEY_PAGE,
  type KeyList,
  type KeyQuery,
  type RepairRequest,
  type StateAnswer,
  type WorkQuery,
  type WorkRow,
} from './messages.ts'
import { showKey } from './show-stored.ts'

/** The most characters of an entity's state that the dashboard shows. It counts the rest. @limit Internal */
const MAX_SHOWN_STATE = 100_000
/** Deeper values show as their type, and longer lists end with the number of further items. */
const STATE_FORMAT = { depth: 8, maxArrayLength: 1_000, breakLength: 60 } as const

const text = option.string()
const WORK_QUERY = { kind: text, key: text, page: option.integer(0, Number.MAX_SAFE_INTEGER) }
const KEY_QUERY = { kind: text, prefix: text, where: text, after: text }
const REPAIR = { act: option.oneOf(WORK_ACTS), kind: text, key: text, work: text, id: text }

const WORK = shape.object({
  key: shape.string,
  work: shape.string,
  id: shape.string,
  function: shape.nullable(shape.string),
  status: shape.oneOf(...WORK_STATUSES),
  attempts: shape.count,
  due: shape.nullable(shape.number),
  error: shape.nullable(shape.string),
})
const WORK_LIST = shape.object({ items: shape.list(WORK, WORK_PAGE), total: shape.count, isComplete: shape.boolean })

/** Characters of a state in a list of keys. */
const SUMMARY_LENGTH = 200
const SUMMARY_FORMAT = { depth: 1, maxArrayLength: 10, maxStringLength: SUMMARY_LENGTH, breakLength: Infinity } as const

const ITEM = shape.object({ key: shape.string })

export const ENTITY_ROUTES: readonly DashboardRoute[] = [
  { path: '/entities/work', isAct: false, answer: listWork },
  { path: '/entities/keys', isAct: false, answer: findKeys },
  { path: '/entities/state', isAct: false, answer: showState },
  { path: '/entities/repair', isAct: true, answer: repair },
]

async function listWork(meshView: MeshView, request: IncomingMessage): Promise<WorkList<WorkRow>> {
  const { kind, key: typed, page = 0 } = await readBody<WorkQuery>(request, WORK_QUERY, 'kind')
  const key = typed === undefined ? undefined : readKey(typed, 'the key')
  const read = async (portal: Portal, withErrors: boolean): Promise<WorkList<WorkRow>> => {
    const answer = await (key === undefined
      ? ask(portal, ENTITY_FAILING, kind, page, withErrors)
      : ask(portal, ENTITY_WORK, kind, key, page, withErrors))
    const list = shape.read(WORK_LIST, answer, (why) => new Error(`the answer of ${portal.name} is malformed: ${why}`))
    return { ...list, items: list.items.map((work) => rowOf(work, withErrors)) }
  }
  return await askReplica(meshView, kind, async (portal) => {
    try {
      return await read(portal, true)
    } catch (error) {
      if (missingRight(error) !== 'logs') throw error
      return await read(portal, false)
    }
  }).catch(refuse)
}

function rowOf(item: Work, withErrors: boolean): WorkRow {
  const { key, work, id, attempts } = item
  const error = withErrors || attempts === 0 ? item.error : "reading its error needs the right 'logs'"
  return {
    ...item,
    key: visible(key),
    work: visible(work),
    function: item.function && visible(item.function),
    error: error && visibleLines(error),
    target: { key: showKey(key), work, id },
  }
}

async function findKeys(meshView: MeshView, request: IncomingMessage): Promise<KeyList> {
  const { kind, prefix, where, after } = await readBody<KeyQuery>(request, KEY_QUERY, 'kind')
  const query = {
    kind,
    where,
    prefix: prefix && readKey(prefix, 'the prefix'),
    after: after && readKey(after, 'the key'),
  }
  // After a timeout, asking another replica would only repeat the slow query.
  const mayGoOn = (error: unknown): boolean => !(error instanceof DeadlineExceeded)
  return await askReplica(meshView, kind, (portal) => listKeys(portal, query), mayGoOn).catch(refuse)
}

async function showState(meshView: MeshView, request: IncomingMessage): Promise<StateAnswer> {
  const query = await readBody<{ kind: string; key: string }>(request, { kind: text, key: text }, 'kind', 'key')
  const key = readKey(query.key, 'the key')
  const read = (portal: Portal): Promise<unknown> => portal.call(`${query.kind}#${READ}`, key)
  const state = await askReplica(meshView, query.kind, read).catch(refuse)
  const shown = inspect(state, STATE_FORMAT)
  // No key with this prefix comes before the key itself.
  const keys = await firstKeys(meshView, query.kind, key, 1)
  return {
    state: visibleLines(shown.slice(0, MAX_SHOWN_STATE)),
    omitted: Math.max(0, shown.length - MAX_SHOWN_STATE),
    isStored: keys && keys[0] === key,
  }
}

/** The first stored keys with a prefix. Returns undefined if no replica lists them. */
export async function firstKeys(
  meshView: MeshView,
  kind: string,
  prefix: string,
  count: number,
): Promise<string[] | undefined> {
  const list = async (portal: Portal): Promise<string[]> => {
    const keys: string[] = []
    // The option `limit` would need a store that can query.
    for await (const item of portal.stream(`${kind}#${LIST}`, { prefix })) {
      keys.push(keyOf(item, portal))
      if (keys.length === count) break
    }
    return keys
  }
  return await askReplica(meshView, kind, list).catch(() => {
    currentScope().throwIfCancelled()
    // The keys only add to another answer, which a missing right to list them must not spoil.
    return undefined
  })
}

function keyOf(item: unknown, { name }: Portal): string {
  return shape.read(ITEM, item, (why) => new Error(`the answer of ${name} is malformed: ${why}`)).key
}

async function repair(meshView: MeshView, request: IncomingMessage): Promise<{ message: string }> {
  const { act, kind, key, work, id } = await readBody<RepairRequest>(
    request,
    REPAIR,
    'act',
    'kind',
    'key',
    'work',
    'id',
  )
  const args = [act, kind, readKey(key, 'the key'), work, id, operatorName()] as const
  // After any other failure, the act may have taken effect.
  const wasRefused = (error: unknown): boolean => missingRight(error) !== undefined
  const outcome = await askReplica(meshView, kind, (portal) => ask(portal, ENTITY_REPAIR, ...args), wasRefused).catch(
    refuse,
  )
  const what = visible(`${work} of ${kind} ${key}`)
  if (outcome === 'done') return { message: `${what} ${act === 'retry' ? 'is due now' : 'was dropped'}` }
  if (outcome === 'running') throw new HttpError(409, `${what} is running: wait until the attempt has ended`)
  if (outcome === 'gone')
    throw new HttpError(
      409,
      `${what} ${act === 'retry' ? 'is no longer failing' : 'has ended'}, so nothing was changed`,
    )
  throw new HttpError(409, `${what} was left, because its key kept changing: try again`)
}

export function refuse(error: unknown): never {
  currentScope().throwIfCancelled()
  throw new HttpError(missingRight(error) === undefined ? 502 : 403, whyUnanswered(error))
}

export function visibleLines(lines: string): string {
  return lines.split('\n').map(visible).join('\n')
}

/** @throws InvalidArgument if a filter is malformed */
async function listKeys(portal: Portal, { kind, prefix, after, where = '' }: KeyQuery): Promise<KeyList> {
  // The plain list needs no fields, and no store that can query.
  const query = where.trim() === '' ? {} : await queryOf(portal, kind, where)
  const items: KeyList['items'][number][] = []
  for await (const item of portal.stream(`${kind}#${LIST}`, { prefix, after, ...query })) {
    if (items.length === KEY_PAGE) return { items, hasMore: true }
    const key = keyOf(item, portal)
    if (isQueueKey(key)) continue
    const state = inspect((item as { state: unknown }).state, SUMMARY_FORMAT)
    const summary = state.length > SUMMARY_LENGTH ? `${state.slice(0, SUMMARY_LENGTH).toWellFormed()}…` : state
    items.push({ key: visible(key), target: showKey(key), state: visible(summary) })
  }
  return { items, hasMore: false }
}

async function queryOf(portal: Portal, kind: string, filters: string): Promise<object> {
  const entities = readEntities(await readVitals(portal, { brief: true }))
  const { fields = [], runs } = entities.find((one) => one.kind === kind) ?? {}
  const where = readFilters([filters], { kind, fields })
  // The rows of a workflow's queues are left out, so a limit would end its list early.
  return runs === undefined ? { where, limit: KEY_PAGE + 1 } : { where }
}
