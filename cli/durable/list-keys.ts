// One page of a kind's entities for the dashboard.
import { inspect } from 'node:util'
import { visible } from '../kit/output/text.ts'
import { type Portal, readVitals } from '../../index.ts'
import * as shape from '../../node/input/shapes.ts'
import { readEntities } from '../../telemetry/read-entities.ts'
import { readFilters } from '../../durable/fields/read-filters.ts'
import { LIST } from '../../durable/kind/protocol.ts'
import { isQueueKey } from '../../durable/kind/run-names.ts'
import { KEY_PAGE, type KeyList, type KeyQuery } from './messages.ts'
import { showKey } from './show-stored.ts'

/** Characters of a state in a list of keys. */
const SUMMARY_LENGTH = 200
const SUMMARY_FORMAT = { depth: 1, maxArrayLength: 10, maxStringLength: SUMMARY_LENGTH, breakLength: Infinity } as const

const ITEM = shape.object({ key: shape.string })

/** @throws InvalidArgument if a filter is malformed */
export async function listKeys(portal: Portal, { kind, prefix, after, where = '' }: KeyQuery): Promise<KeyList> {
  // Older releases know only the plain list.
  const query = where.trim() === '' ? {} : await queryOf(portal, kind, where)
  const items: KeyList['items'][number][] = []
  for await (const item of portal.stream(`${kind}#${LIST}`, { prefix, after, ...query })) {
    if (items.length === KEY_PAGE) return { items, hasMore: true }
    const { key } = shape.read(ITEM, item, (why) => new Error(`the answer of ${portal.name} is malformed: ${why}`))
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
